// Package shop has two conditions that its passing test does not need.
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
