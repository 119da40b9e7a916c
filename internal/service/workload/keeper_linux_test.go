package workload

import (
	"fmt"
	"os"
	"testing"
	"time"
)

// readCalls returns how many times a process has called read(2).
func readCalls(t *testing.T, pid int) (calls int) {
	t.Helper()
	counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/io", pid))
	if err != nil {
		t.Fatal(err)
	}

	var bytes int
	if _, err := fmt.Sscanf(string(counters), "rchar: %d\nwchar: %d\nsyscr: %d", &bytes, &bytes, &calls); err != nil {
		t.Fatalf("cannot parse %q: %v", counters, err)
	}
	return calls
}

// A scan of the process table reads one file for each process. The test starts many processes, so that a scan stands
// out from the keeper's other reads.
func TestKeeperScansProcessesBeforeTheTakeover(t *testing.T) {
	const crowd = 100
	r, w := pipe(t)
	script := fmt.Sprintf("for i in $(seq %d); do sleep 60 & done; echo started; wait", crowd)
	begin(t, Config{Command: shell(script), Stdout: w}, hour())
	line(t, r)

	p := prepared(t, Config{Command: shell("echo started; exec sleep 60"), Stdout: w}, Reign{})
	keeper := p.keeper.Pid
	hasScannedAndWaits := func() bool {
		hasScanned := readCalls(t, keeper) >= crowd
		now, _ := new(procTable).read(keeper)
		return hasScanned && now.state == 'S'
	}
	for deadline := time.Now().Add(patient); !hasScannedAndWaits(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the waiting keeper has read %d times, want a scan of %d processes", readCalls(t, keeper), crowd)
		}
	}

	before := readCalls(t, keeper)

	// The keeper must not scan again after it has started the command. The helper answers renews the lease, and waits
	// for the keeper's reply. The test calls it twice before counting the reads, so that such a scan would have
	// finished.
	if !p.Begin(5, hour()) {
		t.Fatal("the keeper has not accepted the order to begin")
	}
	line(t, r)
	answers(t, p)
	answers(t, p)
	if reads := readCalls(t, keeper) - before; reads >= crowd {
		t.Errorf("the start and two renewals of the lease have taken %d reads, want no further scan", reads)
	}
}
