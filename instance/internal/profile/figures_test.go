package profile

import (
	"bytes"
	"testing"
	"time"
)

func TestMiddleOfEachBinIsThatOfTheLibrarysHistogram(t *testing.T) {
	for bin := range binCount {
		h := newHistogram()
		if err := h.RecordValue(int64(middleOfBin(bin))); err != nil {
			t.Fatal(err)
		}

		isCountedThere := h.Export().Counts[bin] == 1
		middle := time.Duration(h.Min()+h.Max()) / 2
		if !isCountedThere || middleOfBin(bin) != middle {
			t.Errorf("the middle of bin %d is %d, want %d", bin, middleOfBin(bin), middle)
		}
	}
}

// An earlier release reads the tails of a cell one after the other, and takes the last one for the slowest message.
func TestCellEndsWithItsIDAlsoAfterInterruptions(t *testing.T) {
	for _, id := range []string{"", "17"} {
		want := totals{runs: 3, failures: 2, interrupted: 2, slowestID: id}
		c := (&figures{totals: want}).encode()

		if got, _, isValid := new(figures).addCell(c); got != want || !isValid {
			t.Errorf("the cell has %+v (valid: %v), want %+v", got, isValid, want)
		}
		if !bytes.HasSuffix(c, appendTail(nil, id)) {
			t.Errorf("the cell %q does not end with the id %q", c, id)
		}
	}
}
