// Package shop has two conditions and a statement that its passing tests do not need.
package shop

func postage(total int, isMember bool) int {
	if total < 0 || total > 1000 {
		return -1
	}
	switch {
	case isMember && total > 20:
		return 0
	default:
		return 5
	}
}

func checkOut(prices []int) int {
	defer clear(prices)
	total := 0
	for i := 0; i < len(prices); i++ {
		price := prices[i]
		total += price
	}
	return total
}

func refund() int { panic("there are no refunds") }
