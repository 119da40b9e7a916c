package cache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// interruptedBuffer calls a function before its first write.
type interruptedBuffer struct {
	bytes.Buffer
	first func()
}

func (b *interruptedBuffer) Write(p []byte) (int, error) {
	if b.Len() == 0 {
		b.first()
	}
	return b.Buffer.Write(p)
}

func restoreBackup(file []byte, cfg Config) error {
	b, err := NewBackupReader(bytes.NewReader(file))
	if err != nil {
		return err
	}
	return b.Restore(cfg, 77)
}

func TestBackupIsOfOnePosition(t *testing.T) {
	system.MostlyWaits(t)
	a := opened(t, func(cfg *Config) { cfg.Cluster = "former" })
	a.promote(1)
	fill := func(letter string) {
		for n := range 9 {
			a.put(fmt.Sprint(8-n), strings.Repeat(letter, MaxValue))
		}
	}
	fill("a")
	want := a.contents()
	file := &interruptedBuffer{first: func() { fill("b"); a.put("late", "b") }}
	if err := a.Backup(t.Context(), file, 0); err != nil {
		t.Fatal(err)
	}
	cfg := Config{Cluster: "test", Dir: t.TempDir(), MaxBytes: lowestMaxBytes}
	if err := restoreBackup(file.Bytes(), cfg); !strings.Contains(fmt.Sprint(err), "max.bytes") {
		t.Errorf("with too little memory: %v", err)
	}
	cfg.MaxBytes = 0
	if err := restoreBackup(file.Bytes(), cfg); err != nil {
		t.Fatal(err)
	}
	b := opened(t, durableIn(cfg.Dir))
	if !maps.Equal(b.contents(), want) || b.Pos().Epoch != 77 || !b.Integrity().Intact {
		t.Errorf("the restored copy at %v differs, or is not intact: %+v", b.Pos(), b.Integrity())
	}

	var got string
	a.Export("", func(_ string, e *Entry) bool {
		fill("c")
		got += e.Key + string(e.Value[:1])
		return true
	})
	if want := "8b7b6b5b4b3b2b1b0blateb"; got != want {
		t.Errorf("exported %s, want %s", got, want)
	}
}

func TestBackupHasOnlyCommittedEntries(t *testing.T) {
	a := opened(t, byQuorum)
	var file bytes.Buffer
	if err := a.Backup(t.Context(), &file, 0); !errors.Is(err, ErrNotInSync) {
		t.Errorf("without a master: %v", err)
	}
	a.promote(1)
	a.SetVoters(alone())
	a.put("k", "committed")
	a.SetVoters(Voters{Seq: 2, Quorum: 2, Own: 1})
	a.pendingPut("k", "pending")
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
	defer cancel()
	if err := a.Backup(ctx, &file, 0); !errors.Is(err, ErrNotInSync) || file.Len() > 0 {
		t.Errorf("without a quorum: %v, %d bytes", err, file.Len())
	}
	var got string
	a.Export("", func(_ string, e *Entry) bool { got += string(e.Value); return true })
	if got != "committed" {
		t.Errorf("exported %q", got)
	}
}

// FuzzBackup begins with a file of the first format, which all later releases have to restore.
func FuzzBackup(f *testing.F) {
	good, err := os.ReadFile("testdata/format1.backup")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add(append(bytes.Clone(good), 0))
	for at := range good {
		f.Add(good[:at])
		f.Add(flip(good, at))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		dir := t.TempDir()
		err := restoreBackup(file, Config{Cluster: "test", Dir: dir})
		if !bytes.Equal(file, good) {
			if left, _ := os.ReadDir(dir); err == nil || len(left) > 0 {
				t.Fatalf("a damaged file: %v, and %v is left", err, left)
			}
		} else if e := notRun(t, dir).local.tableNamed(DefaultName).peek("k"); e == nil || string(e.value()) != "v" {
			t.Fatalf("the entry is not restored: %v", err)
		}
	})
}

// The master's status, the slave's own status and its backup agree, whichever of the two has a synchronous cache.
func TestSlaveInSyncTakesBackups(t *testing.T) {
	asynchronous := func(*Config) {}
	for name, c := range map[string]struct{ master, slave func(*Config) }{
		"asynchronous":             {asynchronous, asynchronous},
		"synchronous":              {synchronous, synchronous},
		"only the master waits":    {synchronous, asynchronous},
		"only the slave would":     {asynchronous, synchronous},
		"a slave without the role": {asynchronous, func(cfg *Config) { cfg.Follower = true }},
	} {
		t.Run(name, func(t *testing.T) {
			system.MostlyWaits(t)
			a, b := start(t, "a", c.master), start(t, "b", c.slave)
			want := func(inSync bool, when string) {
				t.Helper()
				err := b.Backup(t.Context(), io.Discard, 0)
				if got := b.Status().Following.InStep; got != inSync || (err == nil) != inSync {
					t.Errorf("%s the slave is in sync: %v, and its backup returns %v", when, got, err)
				}
			}
			a.promote(1)
			a.put("k", "v")
			want(false, "before it connects")
			a.lead(1, b)
			if b.synchronous {
				await(t, "the master's confirmation", func() bool { return b.Status().Following.InStep })
			}
			want(true, "when the master lists it,")
			a.stop()
			await(t, "the end of the stream", func() bool { return !b.Status().Following.Connected })
			want(false, "without its master")
		})
	}
}
