package shop

import "testing"

func TestPostage(t *testing.T) {
	if postage(-1, false) != -1 || postage(30, true) != 0 {
		t.Fail()
	}
	if postage(10, true) != postage(10, false) {
		t.Fail()
	}
}

func TestCheckOut(t *testing.T) {
	if checkOut([]int{1, 2}) != 3 {
		t.Fail()
	}
}

func TestThatAlwaysFails(t *testing.T) { t.Error(postage(2000, false)) }
