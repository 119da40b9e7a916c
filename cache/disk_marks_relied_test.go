package cache

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Before the first fence in an asynchronous cache returns, each copy that counts for it has noted that on its disk.
func TestRelianceOutlastsACrash(t *testing.T) {
	in := func(dir string) func(*Config) {
		return func(cfg *Config) {
			cfg.Quorum, cfg.Dir = true, dir
			cfg.Unkept = true // no record survives, as if the crash came before the first write
			cfg.SocketTimeout = time.Minute
		}
	}
	dirs := []string{t.TempDir(), t.TempDir()}
	a, b := start(t, "a", in(dirs[0])), start(t, "b", in(dirs[1]))
	want := func(when string, relied bool) {
		t.Helper()
		for i, running := range []*instance{a, b} {
			now, later := running.Integrity().Relied, opened(t, in(crashed(t, dirs[i]))).Integrity().Relied
			if now != relied || later != relied {
				t.Errorf("%s, copy %d: relied %v, and %v after a crash, want %v", when, i, now, later, relied)
			}
		}
	}
	a.SetVoters(withVoters(b))
	a.promote(1)
	a.lead(1, b)
	a.put("plain", "v")
	if err := a.Flush(t.Context()); err != nil { // as a hand-over does
		t.Fatal(err)
	}
	want("after a plain put", false)
	if err := a.Held(t.Context(), a.written()); err != nil {
		t.Fatal(err)
	}
	want("after a fence", true)
}

// A note that could not be written is written once the state directory allows it.
func TestRelianceAfterAFullDisk(t *testing.T) {
	dir := t.TempDir()
	a := start(t, "a", func(cfg *Config) { cfg.Dir, cfg.SocketTimeout = dir, time.Minute })
	name := filepath.Join(dir, reliedFileName)
	if err := os.Mkdir(name, 0o700); err != nil { // the file cannot be created, not even by root
		t.Fatal(err)
	}
	a.ensureReliedFile()
	if err := os.Remove(name); err != nil {
		t.Fatal(err)
	}
	await(t, "the note is written", func() bool { _, err := os.Stat(name); return err == nil })
}

// Without a quorum the note says that the instance has crashed since, unless it has committed alone on its disk.
func TestRelianceWithoutAQuorum(t *testing.T) {
	in := func(dir string) func(*Config) {
		return func(cfg *Config) { cfg.Dir, cfg.SocketTimeout = dir, time.Minute }
	}
	dirA, dirB := t.TempDir(), t.TempDir()
	a, b := start(t, "a", in(dirA)), start(t, "b", in(dirB))
	fence := func() bool {
		if err := a.HeldOrAlone(t.Context(), a.written()); err != nil {
			t.Fatal(err)
		}
		return a.Integrity().Relied
	}
	a.promote(1)
	if fence() {
		t.Error("a commit on the master's disk is noted")
	}
	a.lead(1, b)
	if !fence() {
		t.Error("a commit in memory is not noted")
	}
	afterCrash := crashed(t, dirB)
	b.stop()
	if opened(t, in(dirB)).Integrity().Relied {
		t.Error("the note outlasts a graceful stop")
	}
	start(t, "b", in(afterCrash)).stop()
	if !opened(t, in(afterCrash)).Integrity().Relied {
		t.Error("the note is gone after a crash and a graceful stop, without a master in between")
	}
}
