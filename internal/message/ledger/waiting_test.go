package ledger

import (
	"testing"
	"time"
)

func TestProducerWaits(t *testing.T) {
	var w producerWaits
	at := func(seconds int) time.Time { return time.Unix(int64(1000+seconds), 0) }
	expect := func(what string, now, want int) {
		t.Helper()
		if got := w.waitTime(at(now)); got != time.Duration(want)*time.Second {
			t.Errorf("%s: %v, want %d s", what, got, want)
		}
	}

	expect("no producer yet", 0, 0)
	w.begin(at(0))
	expect("a producer without an answer", 2, 2)
	w.end(at(2), false)
	expect("a producer that may have given up", 4, 2)

	w.begin(at(4))
	w.end(at(5), false)
	expect("a producer that has tried again", 5, 5)
	expect("a producer that has given up", 9, 0)

	w.begin(at(9))
	w.begin(at(9))
	expect("a new wait", 10, 1)
	w.end(at(11), true)
	expect("another producer may run", 12, 1)

	w.end(at(12), true)
	expect("all may run", 12, 0)
}
