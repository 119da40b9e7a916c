package runs

import (
	"context"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/test/findings"
)

func TestFindings(t *testing.T) {
	at := time.Date(2030, 1, 1, 3, 0, 0, 0, time.UTC)
	full := &admin.Error{Detail: "too many entries are in flight", Mend: "raise failover.cache.max.in.flight"}
	waiting := blockedFinding("orders", at)
	waiting.Code = adviceRunsWait

	findings.Record(t, "runs", []admin.Finding{
		stalledFinding(cache.ErrNoMemory),
		stalledFinding(cache.ErrNoReplica),
		stalledFinding(context.DeadlineExceeded),
		givenUpFinding("orders", 2),
		refusedScheduleFinding("reports", at, full),
		dueScheduleFinding("reports", at, cursorPrefix+"reports"),
		undefinedFinding("orders", 1),
		memoryFinding(),
		waiting,
		openStepFinding("orders", "ship", at),
		outdatedScheduleFinding("reports", []string{"b"}),
		outdatedRunsFinding([]string{"b"}),
	})
}
