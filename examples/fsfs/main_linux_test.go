package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// rows is so many that their conversion takes far longer than the delivery of a signal.
const rows = 300_000

// TestMain makes the test's binary the example itself if its first argument says so.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "example" {
		os.Args = os.Args[1:]
		go freezeInFirstDraft(os.Args[1], os.Args[2])
		main()
	}
	os.Exit(lab.Main(m, system.Wanted()))
}

// freezeInFirstDraft stops the first program whose draft has content, and creates the folder "frozen" for the test.
func freezeInFirstDraft(dir, out string) {
	for draftSize(out) == 0 {
		time.Sleep(time.Millisecond)
	}
	if os.Mkdir(filepath.Join(dir, "frozen"), 0o777) == nil {
		_ = unix.Kill(os.Getpid(), unix.SIGSTOP)
	}
}

// draftSize returns how many bytes the drafts in a folder have.
func draftSize(out string) (size int) {
	for _, path := range glob(out, ".interlok-*/*") {
		if info, err := os.Stat(path); err == nil {
			size += int(info.Size())
		}
	}
	return size
}

func glob(dir, pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(dir, pattern))
	return paths
}

// upload writes a CSV file into dir/in, and returns its rows as JSON lines.
func upload(t *testing.T, dir string) (converted []byte) {
	file := []byte("item,price\n")
	for i := range rows {
		file = fmt.Appendf(file, "item-%d,9.90\n", i)
		converted = fmt.Appendf(converted, `{"item":"item-%d","price":"9.90"}`+"\n", i)
	}

	if err := os.Mkdir(filepath.Join(dir, "in"), 0o777); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "in", "day.csv"), file, 0o666); err != nil {
		t.Fatal(err)
	}
	return converted
}

func TestSuccessorPublishesTheWholeFileOnce(t *testing.T) {
	dir, out := t.TempDir(), t.TempDir()
	c := lab.New(t, "failover.delay=200", "failover.retries=15")
	want := upload(t, dir)
	for _, name := range []string{"a", "b", "c"} {
		c.Start(name, os.Args[0], "example", dir, out)
	}

	lab.Wait(t, "the middle of the draft", time.Minute, func() bool { return len(glob(dir, "frozen")) == 1 })
	if visible := glob(out, "[^.]*"); len(visible) > 0 {
		t.Fatalf("the receiver sees %q before the kill, want nothing", visible)
	}

	c.Settled(time.Minute).KillHard()
	lab.Wait(t, "the file in the folder done", time.Minute, func() bool { return len(glob(dir, "done/*/*")) == 1 })

	published := glob(out, "*")
	if len(published) != 1 {
		t.Fatalf("the target folder has %q, want one file and no draft", published)
	}
	if got, err := os.ReadFile(published[0]); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file has %d bytes and the error %v, want the %d bytes of all rows", len(got), err, len(want))
	}
}
