package shop;

import concordat.*;

import java.util.Map;

// Places an order as a saga: XID SKU QUANTITY.
public class CheckoutSaga {
    public static void main(String[] args) {
        int quantity = Integer.parseInt(args[2]);
        var order = Map.of("order", args[0], "quantity", quantity);
        var goods = Map.of("sku", args[1], "quantity", quantity);
        String[] nodes = System.getenv("CONCORDAT_COORDINATORS").split(",");
        Client transactions = new Client(nodes);
        try {
            transactions.saga(
                    args[0],
                    saga -> {
                        saga.step("orders", order, Compensation.SAME_PAYLOAD);
                        return saga.step("inventory", goods, Compensation.SAME_PAYLOAD);
                    });
            System.out.println("committed");
        } catch (Aborted e) {
            System.out.println("aborted: " + e.reason());
            System.exit(1);
        }
    }
}
