package manual

import (
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/election/pauses"
)

// leaseRow matches a row of the table of leases: the delay, the retries, the lack of a quorum, and the pause.
var leaseRow = regexp.MustCompile("(?m)^\\|.*\\(`(\\w+)` × (\\d+)\\)\\**(, without a quorum)? \\| ([\\d.]+) s \\|")

// The table of leases in setup.md gives the pauses that the rules of the lease allow, rounded down.
func TestPausesOfLeases(t *testing.T) {
	rows := leaseRow.FindAllStringSubmatch(read(t, "docs/setup.md"), -1)
	if len(rows) < 5 {
		t.Fatalf("found %d rows in the table of leases, want at least 5", len(rows))
	}

	for _, row := range rows {
		delay, err := time.ParseDuration(row[1])
		if err != nil {
			t.Fatal(err)
		}
		retries, err := strconv.Atoi(row[2])
		if err != nil {
			t.Fatal(err)
		}
		lease := pauses.Lease{Delay: delay, Retries: retries, HasQuorum: row[3] == ""}

		pause := lease.Outlasts().Truncate(100 * time.Millisecond)
		if want := strconv.FormatFloat(pause.Seconds(), 'f', 1, 64); row[4] != want {
			t.Errorf("the pause for %+v is %s s, want %s s", lease, row[4], want)
		}
	}
}
