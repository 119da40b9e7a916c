package turn

import (
	"fmt"
	"hash/crc32"
)

// OrderWorkflows has the workflows of the orders.
var OrderWorkflows = [7]string{"sales", "returns", "invoices", "reminders", "transfers", "samples", "repairs"}

// Order is a message with labels and one effect. Both sides derive it from its id.
type Order struct {
	Workflow, Effect string
	Labels           map[string]string
}

// OrderOf returns the order with this id. It has one of 7 workflows, 5 effects, and 3,571 customers.
func OrderOf(id string) Order {
	n := crc32.ChecksumIEEE([]byte(id))
	return Order{
		Workflow: OrderWorkflows[n%7],
		Effect:   []string{"charge", "reserve", "ship", "mail", "book"}[n%5],
		Labels: map[string]string{
			"customer":  fmt.Sprint("K-", 48_000+n%3571),
			"reference": fmt.Sprintf("PO/%010d", n),
			"warehouse": []string{"Malmö", "Leipzig", "Zaragoza"}[n%3],
		},
	}
}

// CustomerOf returns the value of the label "customer" of the order with this id.
func CustomerOf(id string) string { return OrderOf(id).Labels["customer"] }
