package shop

import "strconv"

// The names of an order's two effects.
const (
	Charge = "charge"
	Ship   = "ship"
)

// Order is one message.
type Order struct {
	// Number counts the orders from 1, without gaps.
	Number int
}

// ID returns the id of the order's message.
func (o Order) ID() string { return strconv.Itoa(o.Number) }
