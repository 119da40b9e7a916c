package folder

import (
	"runtime"
	"strings"
	"testing"
)

func TestLineNumbersHoldInALongFile(t *testing.T) {
	got := readRows(t, "item,price\n"+strings.Repeat("\"big\ncup\",4\r\n\r\n", 2000)+"pot")
	if want := "line 6002: the row has too few"; len(got) != 2001 || !strings.HasPrefix(got[2000], want) {
		t.Errorf("there are %d rows, and the last is %q, want 2001 and %q", len(got), got[len(got)-1], want)
	}
}

func TestKeptTextDoesNotGrowWithTheFile(t *testing.T) {
	file := strings.Repeat("cup,4\n", 50_000) + strings.Repeat("\n", 300_000) + "pot,5\n"
	records := newRecordReader(strings.NewReader(file), ',', 1)
	for _, err := records.next(); err == nil; _, err = records.next() {
		if got := cap(records.kept); got > 16<<10 {
			t.Fatalf("in line %d the reader keeps %d bytes, want at most 16 KiB", records.line(), got)
		}
	}
}

// The test adds up the allocations, so its result does not depend on the garbage collector.
func TestRecordWithTooManyFieldsIsNotSplitToItsEnd(t *testing.T) {
	const limit = 250_000_000
	file := "item,price\n" + strings.Repeat(",", maxRecord)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	readRows(t, file)
	runtime.ReadMemStats(&after)

	if got := after.TotalAlloc - before.TotalAlloc; got > limit {
		t.Errorf("allocated %d bytes, want at most %d", got, limit)
	}
}
