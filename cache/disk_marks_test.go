package cache

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// keptBy is byQuorum with a disk, on which it commits if durable is true.
func keptBy(dir string, durable bool) func(*Config) {
	return func(cfg *Config) {
		durableIn(dir)(cfg)
		cfg.Durable = durable
	}
}

// crashed returns a new directory with the files that dir has now, as a crash would leave them.
func crashed(t *testing.T, dir string) string {
	t.Helper()
	to := t.TempDir()
	// The order matters, as the files may be growing.
	for _, name := range []string{reliedFileName, committedFileName, intactFileName, copyFileName} {
		if b, err := os.ReadFile(filepath.Join(dir, name)); err == nil {
			write(t, filepath.Join(to, name), b)
		}
	}
	return to
}

// twoWrites leaves a copy with two writes in a new directory, and returns the size of cache.copy between them.
func twoWrites(t *testing.T, durable, graceful bool) (dir string, between int) {
	dir = t.TempDir()
	a := opened(t, keptBy(dir, durable))
	a.SetVoters(alone())
	a.promote(1)
	a.written()
	a.disk.save(false)
	between = int(a.disk.copyFileSize)
	a.written()
	a.disk.save(graceful)
	dir = crashed(t, dir)
	if err := os.Truncate(filepath.Join(dir, copyFileName), a.disk.copyFileSize); err != nil { // without the zeros
		t.Fatal(err)
	}
	return dir, between
}

func TestIntactAfterRestart(t *testing.T) {
	system.MostlyWaits(t)
	// A change returns what a file has instead of b, or nil if it is deleted.
	type change func(b []byte, between int) []byte
	deleted := func([]byte, int) []byte { return nil }
	flipped := func(b []byte, _ int) []byte { return flip(b, len(b)-6) }
	for name, c := range map[string]struct {
		file   string
		change change
		intact bool
	}{
		"as it was":                {copyFileName, func(b []byte, _ int) []byte { return b }, true},
		"zeros after the copy":     {copyFileName, func(b []byte, _ int) []byte { return append(b, 0, 0, 0, 0) }, true},
		"copy deleted":             {copyFileName, deleted, false},
		"copy empty":               {copyFileName, func(b []byte, _ int) []byte { return b[:0] }, false},
		"copy cut between frames":  {copyFileName, func(b []byte, between int) []byte { return b[:between] }, false},
		"copy cut within a frame":  {copyFileName, func(b []byte, _ int) []byte { return b[:len(b)-1] }, false},
		"copy with a flipped bit":  {copyFileName, flipped, false},
		"intact deleted":           {intactFileName, deleted, false},
		"intact cut short":         {intactFileName, func(b []byte, _ int) []byte { return b[:len(b)-1] }, false},
		"intact with flipped bit":  {intactFileName, flipped, false},
		"intact of a later format": {intactFileName, func(b []byte, _ int) []byte { return flip(b, 7) }, false},
	} {
		for _, how := range []struct{ durable, graceful bool }{{true, true}, {true, false}, {false, true}, {}} {
			t.Run(fmt.Sprintf("%s, %+v", name, how), func(t *testing.T) {
				dir, between := twoWrites(t, how.durable, how.graceful)
				file := filepath.Join(dir, c.file)
				if b, err := os.ReadFile(file); err == nil {
					if b = c.change(b, between); b != nil {
						write(t, file, b)
					} else if err := os.Remove(file); err != nil {
						t.Fatal(err)
					}
				}
				want := c.intact && (how.durable || how.graceful)
				if got := opened(t, keptBy(dir, how.durable)).Integrity(); got.Intact != want {
					t.Errorf("%+v, want intact %v", got, want)
				}
			})
		}
	}
}

func TestVoucherBytes(t *testing.T) {
	want := "ILHINTA1\x01" + "\x00\x00\x00\x00\x00\x00\x00\x03" + "\x00\x00\x00\x00\x00\x00\x01\x02" +
		"\xd4\x7d\xcd\xf3"
	if got := (positionFile{Durable: true, Pos: Pos{Epoch: 3, N: 258}}).marshal(); !bytes.Equal(got, []byte(want)) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// An instance that commits in memory is intact after a graceful stop only, whatever it did before. One that commits
// on disk is intact after a crash too, once the file "intact" says that it is durable.
func TestIntactWhenTheSettingChanges(t *testing.T) {
	for _, was := range []bool{false, true} {
		for _, is := range []bool{false, true} {
			t.Run(fmt.Sprintf("durable %v, then %v", was, is), func(t *testing.T) {
				dir, _ := twoWrites(t, was, true)
				a := start(t, "a", keptBy(dir, is))
				if got := a.Integrity(); !got.Intact || got.Durable && !is {
					t.Errorf("at the start: %+v", got)
				}
				a.SetVoters(alone())
				a.promote(2)
				a.put("k", "v")
				await(t, "the file \"intact\" follows the setting", func() (ok bool) {
					a.mu1(func(*replica) { ok = !is || a.disk.intactFileSaysDurable })
					return ok
				})
				want := Integrity{Intact: is, Durable: is}
				if got := opened(t, keptBy(crashed(t, dir), is)).Integrity(); got != want {
					t.Errorf("after a crash: %+v, want %+v", got, want)
				}
				a.stop()
				if got := opened(t, keptBy(dir, is)).Integrity(); !got.Intact {
					t.Errorf("after a graceful stop: %+v", got)
				}
			})
		}
	}
}

// A copy that has lost records stays without proof through restarts, until it has caught up with a master.
func TestIntactAgainAfterCatchingUp(t *testing.T) {
	for _, durable := range []bool{false, true} {
		t.Run(fmt.Sprint("durable ", durable), func(t *testing.T) {
			dir, between := twoWrites(t, durable, true)
			a := start(t, "a", keptBy(crashed(t, dir), durable))
			if err := os.Truncate(filepath.Join(dir, copyFileName), int64(between)); err != nil {
				t.Fatal(err)
			}
			start(t, "b", keptBy(dir, durable)).stop()
			b := start(t, "b", keptBy(dir, durable))
			if b.Integrity().Intact {
				t.Error("a graceful stop has made the copy intact")
			}
			a.SetVoters(withVoters(b))
			a.promote(2)
			a.lead(2, b)
			a.put("k", "v")
			b.stop()
			if got := opened(t, keptBy(dir, durable)).Integrity(); !got.Intact {
				t.Errorf("after it has caught up: %+v", got)
			}
		})
	}
}

// An earlier release has acknowledged records in memory, and left the file "intact" as it was.
func TestNotIntactAfterDowngrade(t *testing.T) {
	dir, _ := twoWrites(t, true, true)
	downgraded := func(cfg *Config) {
		keptBy(dir, true)(cfg)
		cfg.Downgraded = true
	}
	if got := opened(t, downgraded).Integrity(); got.Intact || got.Durable {
		t.Errorf("integrity after a downgrade = %+v, want neither intact nor durable", got)
	}
	if _, err := os.Stat(filepath.Join(dir, intactFileName)); err == nil {
		t.Error("the file is left for the next start")
	}
}

// A voter that has lost both files still says that it is durable, so that the others wait for a whole disk.
func TestDurableWithoutFiles(t *testing.T) {
	if got := opened(t, keptBy(t.TempDir(), true)).Integrity(); got.Intact || !got.Durable {
		t.Errorf("integrity without files = %+v, want durable but not intact", got)
	}
}
