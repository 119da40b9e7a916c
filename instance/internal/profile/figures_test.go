package profile

import (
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
