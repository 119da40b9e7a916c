package folder

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
)

func TestIDOfAFileNeverChanges(t *testing.T) {
	withRig(t, func(r *rig) {
		r.upload("day.csv", "content", 1)
		r.promote()
		r.pass(15 * time.Second)

		const want = "day.csv@1c019137f93d57fd34abe282"
		if got := r.cluster.Records()[0].Key; got != want {
			r.Errorf("id = %q, want %q", got, want)
		}
	})
}

func TestRetrySendsOnlyTheCorrectedRow(t *testing.T) {
	withRig(t, func(r *rig) {
		r.handle = r.postRows
		r.upload("day.csv", "item,price\nkettle,1\ncup\npot,3\n", 1)
		r.promote()
		r.pass(2 * time.Minute)
		r.wantPosts("kettle", "pot")

		file := r.only("error/*/day.csv")
		r.must(os.Rename(file, file+"~"))
		r.must(os.WriteFile(file, []byte("PRICE;ITEM\r\n1;kettle\r\n2;cup\r\n3;pot\r\n"), 0o666))
		r.must(r.ledger.Retry(r.cluster.Records()[0].Key))

		r.pass(3 * time.Second)
		r.wantPosts("kettle", "pot", "cup")
		r.wantFiles("done/HASH/day.csv", "error/HASH/day.csv~")
	})
}

func TestFailingFileBlocksTheNextUntilItIsGivenUp(t *testing.T) {
	withRig(t, func(r *rig) {
		r.handle = func(ctx context.Context, f *os.File) error {
			_ = r.postContent(ctx, f)
			return errors.New("the receiver is down")
		}
		r.upload("a", "a", 1)
		r.upload("b", "b", 2)
		r.promote()

		r.pass(2 * time.Minute)
		r.wantPosts("a", "a", "a", "b", "b", "b")
		r.wantFiles("error/HASH/a", "error/HASH/b")
		r.wantReport("")
	})
}

func TestForgottenFilesAndTheirDuplicatesAreNotSentAgain(t *testing.T) {
	withRig(t, func(r *rig) {
		r.handle = r.postRows
		for range 3 {
			r.cluster = new(memory.Cluster)
			r.upload("good", "item\nkettle\n", 1)
			r.upload("bad", "item\ncup\ntoo,many\n", 2)
			r.promote()
			r.pass(15 * time.Second)
		}

		r.wantPosts("kettle", "cup")
		r.wantFiles("done/HASH/good", "done/HASH/good.2", "done/HASH/good.3",
			"error/HASH/bad", "error/HASH/bad.2", "error/HASH/bad.3")
	})
}

func TestEqualFileOfAnotherDayIsNew(t *testing.T) {
	withRig(t, func(r *rig) {
		r.promote()
		for day := 1; day <= 2; day++ {
			r.upload("a", "content", day)
			r.pass(15 * time.Second)
		}
		r.wantPosts("content", "content")
	})
}

func TestFileThatGrowsWhileItIsReadWaitsForAnOperator(t *testing.T) {
	withRig(t, func(r *rig) {
		hasGrown := false
		r.handle = func(ctx context.Context, f *os.File) error {
			if err := r.postRows(ctx, f); err != nil || hasGrown {
				return err
			}
			hasGrown = true
			return os.WriteFile(f.Name(), []byte("item\nkettle\ncup\n"), 0o666)
		}
		r.upload("a", "item\nkettle\n", 1)
		r.promote()

		r.wantGivenUp("has changed during its delivery")
		r.wantPosts("kettle")

		r.retry("a")
		r.pass(3 * time.Second)
		r.wantPosts("kettle", "cup")
		r.wantFiles("done/HASH/a")
	})
}

func TestOnlyItsContentMakesAFileChanged(t *testing.T) {
	for rewritten, want := range map[string]string{"price 12": "done/HASH/a", "price 34": "error/HASH/a"} {
		withRig(t, func(r *rig) {
			r.handle = func(ctx context.Context, f *os.File) error {
				return errors.Join(r.postContent(ctx, f), os.WriteFile(f.Name(), []byte(rewritten), 0o666))
			}
			r.upload("a", "price 12", 1)
			r.promote()

			r.pass(time.Minute)
			r.wantPosts("price 12")
			r.wantFiles(want)
			r.wantAdvice("")
		})
	}
}

func TestHandlerMayCloseAndRemoveItsFile(t *testing.T) {
	withRig(t, func(r *rig) {
		r.handle = func(ctx context.Context, f *os.File) error {
			return errors.Join(r.postContent(ctx, f), f.Close(), os.Remove(f.Name()))
		}
		r.upload("a", "content", 1)
		r.promote()

		r.pass(time.Minute)
		r.wantPosts("content")
		r.wantFiles()
		r.wantReport("")
	})
}

func TestMasterWithAnotherFolderReportsTheFileInFlight(t *testing.T) {
	withRig(t, func(r *rig) {
		r.handle = func(context.Context, *os.File) error { return errors.New("the receiver is down") }
		r.upload("day.csv", "content", 1)
		r.promote()
		r.pass(10 * time.Second)
		id := r.cluster.Records()[0].Key

		r.options.Dir = r.TempDir()
		r.must(os.Mkdir(r.path("in"), 0o777))
		r.promote()
		r.pass(time.Minute)
		r.wantReport(id + " is in flight, but not in this machine's folder; all masters need the same folder")

		r.must(r.ledger.Cancel(id))
		r.pass(3 * time.Second)
		r.wantReport("")
	})
}

func TestRetrySucceedsAfterTheAdviceOfRows(t *testing.T) {
	for advice, content := range map[string]string{
		"with a header and the rows": "",
		"delete this line":           "item,price\nkettle,1\nprice,item\n2,cup\n",
		"close it":                   "item,price\n\"kettle,1\ncup,2\n",
	} {
		withRig(t, func(r *rig) {
			r.handle = r.postRows
			r.upload("day.csv", content, 1)
			r.promote()
			r.pass(15 * time.Second)

			message := r.cluster.Records()[0]
			if !strings.Contains(message.Error, advice) {
				r.Errorf("error = %q, want the advice %q", message.Error, advice)
			}

			r.must(os.WriteFile(r.only("error/*/day.csv"), []byte("item,price\nkettle,1\ncup,2\n"), 0o666))
			r.must(r.ledger.Retry(message.Key))
			r.pass(3 * time.Second)
			r.wantPosts("kettle", "cup")
			r.wantFiles("done/HASH/day.csv")
		})
	}
}
