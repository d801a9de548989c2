package shop;

import concordat.*;

import java.util.Map;

// Starts a transaction: XID SKU QUANTITY.
public class Checkout {
    public static void main(String[] args) {
        int quantity = Integer.parseInt(args[2]);
        var order = Map.of("order", args[0], "quantity", quantity);
        var goods = Map.of("sku", args[1], "quantity", quantity);
        String[] nodes = System.getenv("CONCORDAT_COORDINATORS").split(",");
        Client transactions = new Client(nodes);
        try {
            transactions.submit(
                    args[0], new Submission().branch("orders", order).branch("inventory", goods));
            System.out.println("committed");
        } catch (TransactionException e) {
            System.out.println((e instanceof Aborted ? "aborted: " : "unknown: ") + e.reason());
            System.exit(e instanceof Aborted ? 1 : 2);
        }
    }
}
