package folder

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// leaveClaimed puts a file into work/HASH, or into work/new, as a former master would have left it.
func (r *rig) leaveClaimed(name string, isHashed bool) {
	dir := r.path("work/new")
	if isHashed {
		dir = r.path("work/" + hashOfName(name) + "0123456789abcdef")
	}
	r.must(os.MkdirAll(dir, 0o777))
	r.must(os.WriteFile(filepath.Join(dir, name), []byte(name), 0o666))
}

// startSales runs a second call of Consume on the rig's folder, whose posts begin with "sold".
func (r *rig) startSales() (stop func()) {
	options := Options{Dir: r.options.Dir, Pattern: "sale*", Quiet: rigQuiet}
	return r.start(options, func(_ context.Context, f *os.File) error {
		r.post("sold " + filepath.Base(f.Name()))
		return nil
	})
}

func TestClaimedFileWaitsForTheCallOfItsPattern(t *testing.T) {
	for _, isHashed := range []bool{false, true} {
		withRig(t, func(r *rig) {
			r.options.Pattern = "refund*"
			r.leaveClaimed("sale", isHashed)
			r.leaveClaimed("refund", isHashed)
			r.promote()
			r.wantPosts("refund") // No time has passed.

			r.pass(startTime - time.Second)
			r.startSales()
			r.pass(time.Minute)
			r.wantPosts("refund", "sold sale")
			r.wantReport("")
		})
	}
}

func TestFileOfAnEndedCallReachesNoOtherHandler(t *testing.T) {
	withRig(t, func(r *rig) {
		r.options.Pattern = "refund*"
		r.promote()
		stop := r.startSales()
		stop()
		r.pass(time.Minute)

		r.leaveClaimed("sale", true)
		r.upload("refund", "refund", 1)
		r.pass(time.Minute)
		r.wantPosts("refund")
		r.wantReport("")
	})
}

func TestNarrowedPatternFinishesItsFilesFirst(t *testing.T) {
	withRig(t, func(r *rig) {
		stop := r.promote()
		stop()

		r.options.Pattern = "*.csv"
		r.options.Quiet = time.Second
		r.leaveClaimed("old.txt", true)
		r.upload("new.csv", "new.csv", 1)
		r.promote()
		r.pass(startTime + time.Second)
		r.wantPosts("old.txt", "new.csv")
	})
}

func TestFileOfNoneOfSeveralPatternsIsReported(t *testing.T) {
	withRig(t, func(r *rig) {
		r.options.Pattern = "refund*"
		r.leaveClaimed("order", false)
		r.upload("sale", "", 1)
		r.promote()
		r.startSales()
		r.pass(time.Minute)
		r.wantPosts("sold sale")
		r.wantReport(r.path("work/new/order") + " is unfinished, but no call of Consume selects it")

		r.must(os.Remove(r.path("work/new/order")))
		r.pass(3 * time.Second)
		r.wantReport("")
	})
}

// runBothPatterns runs a program for refunds and sales until it has sent the file "refund".
func (r *rig) runBothPatterns() {
	r.options.Pattern = "refund*"
	r.upload("refund", "refund", 1)
	stop := r.promote()
	r.startSales()
	r.pass(15 * time.Second)
	stop()
}

func TestRecordsOfPatternsLeaveWorkEmpty(t *testing.T) {
	withRig(t, func(r *rig) {
		r.runBothPatterns()
		r.wantFiles(".pattern-refund%2A", ".pattern-sale%2A", "done/HASH/refund")
	})
}

func TestPatternThatCannotBeRecordedGetsOnlyAdvice(t *testing.T) {
	withRig(t, func(r *rig) {
		r.options.Pattern = "refund" + strings.Repeat("*", 100) // Even root cannot create so long a name.
		r.upload("refund", "refund", 1)
		r.promote()
		r.startSales()
		r.pass(15 * time.Second)

		r.wantPosts("refund")
		r.wantReport("")
		r.wantAdvice("begin all calls of Consume within 10s")
	})
}

func TestFileOfARenamedPatternIsReportedUntilThatIsWidened(t *testing.T) {
	withRig(t, func(r *rig) {
		r.runBothPatterns()
		r.leaveClaimed("refund2", true)
		r.upload("return", "return", 1)

		r.options.Pattern = "return*"
		stop := r.promote()
		r.startSales()
		r.pass(time.Minute)
		r.wantReport("widen its Pattern")
		stop()

		r.options.Pattern = "re*"
		r.promote()
		r.wantPosts("refund", "return", "refund2")
	})
}

func TestFileWaitsHoweverLateItsCallBegins(t *testing.T) {
	withRig(t, func(r *rig) {
		r.runBothPatterns()
		r.leaveClaimed("sale", true)
		r.upload("refund2", "refund2", 1)

		r.promote()
		r.pass(time.Minute)
		r.wantReport("start the call of its handler")

		r.startSales()
		r.pass(3 * time.Second)
		r.wantPosts("refund", "refund2", "sold sale")
		r.wantReport("")
	})
}

func TestNarrowedPatternAmongSeveralFinishesItsFiles(t *testing.T) {
	withRig(t, func(r *rig) {
		r.runBothPatterns()
		r.leaveClaimed("refund.txt", true)

		r.options.Pattern = "refund*.csv"
		r.promote()
		r.startSales()
		r.pass(time.Minute)
		r.wantPosts("refund", "refund.txt")
		r.wantReport("")
	})
}

func TestReplacedOnlyPatternFinishesItsFiles(t *testing.T) {
	withRig(t, func(r *rig) {
		r.options.Pattern = "*.txt"
		r.upload("a.txt", "a.txt", 1)
		stop := r.promote()
		r.pass(15 * time.Second)
		stop()

		r.leaveClaimed("b.txt", true)
		r.options.Pattern = "*.csv"
		r.promote()
		r.pass(time.Minute)
		r.wantPosts("a.txt", "b.txt")
	})
}

func TestRecordOfAPatternIsSynced(t *testing.T) {
	withRig(t, func(r *rig) {
		r.postDiskCalls()
		folder := &tree{dir: r.options.Dir, disk: r.disk, health: new(health)}

		r.must(folder.recordPatterns([]string{"refund*", "sale*"}, []string{"refund*"}))
		r.wantPosts("sync .")
	})
}
