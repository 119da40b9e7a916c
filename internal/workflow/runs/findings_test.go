package runs

import (
	"context"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/test/findings"
)

func TestFindings(t *testing.T) {
	findings.Record(t, "runs", exampleFindings(shell.Target{}))
	findings.CheckAimed(t, exampleFindings(findings.SecondCluster))
}

func exampleFindings(target shell.Target) []admin.Finding {
	cfg := Config{Target: target, Instance: "a", Install: findings.Packaged}
	at := time.Date(2030, 1, 1, 3, 0, 0, 0, time.UTC)
	full := &admin.Error{Detail: "too many entries are in flight", Err: cache.ErrFull}
	waiting := cfg.finish(blockedFinding("orders", at))
	waiting.Code = adviceRunsWait
	held := holdup{workflow: "board", keys: 1, waiting: 7, id: "api-17", behind: 7}
	several := holdup{workflow: "board", keys: 2, waiting: 9, id: "-17", behind: 1}
	late := held
	late.hasEnded = true

	return []admin.Finding{
		cfg.finish(cfg.stalledFinding(cache.ErrNoMemory)),
		cfg.finish(cfg.stalledFinding(cache.ErrNoReplica)),
		cfg.finish(cfg.stalledFinding(context.DeadlineExceeded)),
		cfg.finish(givenUpFinding("orders", 2)),
		cfg.finish(cfg.refusedScheduleFinding("reports", at, full)),
		cfg.finish(cfg.dueScheduleFinding("reports", at, cursorPrefix+"reports")),
		cfg.finish(cfg.undefinedFinding("orders", 1)),
		cfg.finish(cfg.memoryFinding()),
		waiting,
		cfg.finish(openStepFinding("orders", "ship", at)),
		cfg.finish(stuckKeyFinding(1, held)),
		cfg.finish(stuckKeyFinding(3, several)),
		cfg.finish(heldKeyFinding(held)),
		cfg.finish(heldKeyFinding(late)),
		cfg.finish(refusedKeyFinding("board", refusedStarts{key: "api", count: 414, last: at}, 2)),
		cfg.finish(interruptedRetryFinding(runOf("flow/board/u-1"), 2)),
		cfg.finish(cycleFinding("ledger", []cycle{exampleCycle(false)})),
		cfg.finish(cycleFinding("ledger", []cycle{exampleCycle(true), nil})),
		cfg.finish(cycleFinding("ledger", []cycle{exampleCancelledCycle()})),
		cfg.finish(keylessFinding("board", 12, 3)),
	}
}
