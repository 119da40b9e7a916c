package ha_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/folder"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestFolderContinuesAfterAHandoverAndACrash(t *testing.T) {
	system.Bulky(t)
	system.MostlyWaits(t)
	options := folder.Options{Dir: t.TempDir(), Quiet: 10 * time.Millisecond}
	in := filepath.Join(options.Dir, "in")
	if err := os.Mkdir(in, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(in, "day.csv"), []byte("item\na\nb\nc\nd\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	c, terms := deliveringCluster(t)
	master := c.Master()

	// consume reads the folder in the next term, and ends that term during the row last.
	var posted []string
	consume := func(last string, endTerm func()) {
		p := <-terms
		reached := make(chan struct{})
		post := func(ctx context.Context, _ string, row map[string]string) error {
			posted = append(posted, row["item"])
			if row["item"] == last {
				close(reached)
				<-p.ctx.Done()
			}
			return ctx.Err()
		}
		handle := func(ctx context.Context, f *os.File) error {
			return profiler.Each(ctx, "post", folder.Rows(f, "item"), 1, post)
		}

		ended := make(chan error, 1)
		go func() { ended <- folder.Consume(p.ctx, p.Workflow("files", profiler.Attempts(1)), options, handle) }()
		select {
		case <-reached:
			endTerm()
		case <-time.After(time.Minute):
			t.Fatalf("the row %s was not reached", last)
		}
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	}

	consume("a", func() { master = c.HandOver() })
	consume("c", master.Crash)
	consume("d", func() { c.Master().Crash() })
	if want := []string{"a", "b", "c", "c", "d"}; !slices.Equal(posted, want) {
		t.Errorf("rows = %q, want %q", posted, want)
	}
}
