package ledger

import (
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestNoKindOfLooseEndDisplacesAnother(t *testing.T) {
	const limit = 1000
	l := New(nil)
	for kind, loose := range []record.Loose{{Effect: "ship"}, {Refused: true}, {Exhausted: true}} {
		for i := range limit + 1 {
			l.index.update(&record.Record{Key: fmt.Sprint(kind, i), Loose: loose}, 0)
		}
		if got, want := len(l.LooseEnds()), (kind+1)*limit; got != want {
			t.Errorf("after %d kinds the list has %d messages, want %d", kind+1, got, want)
		}
	}
}
