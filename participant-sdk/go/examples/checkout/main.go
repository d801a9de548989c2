// Checkout starts a transaction: checkout XID SKU QUANTITY
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	concordat "example.org/concordat.git/participant-sdk/go"
)

func main() {
	xid, sku, quantity := os.Args[1], os.Args[2], json.Number(os.Args[3])
	client := concordat.NewClient(os.Getenv("CONCORDAT_COORDINATORS"), concordat.ClientOptions{})
	order := concordat.Branch{Participant: "orders", Payload: map[string]any{"order": xid, "quantity": quantity}}
	stock := concordat.Branch{Participant: "inventory", Payload: map[string]any{"sku": sku, "quantity": quantity}}
	submission := concordat.Submission{Branches: []concordat.Branch{order, stock}}
	if _, err := client.Submit(context.Background(), xid, submission); err != nil {
		fmt.Fprintln(os.Stderr, err) // begins with "aborted", "unknown" or "not begun"
		os.Exit(1)
	}
	fmt.Println("committed")
}
