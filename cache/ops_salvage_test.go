package cache

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/test/effort"
)

// A log that has all of a file has lost nothing, and one that shares no term with it has lost all.
func TestSalvage(t *testing.T) {
	a := notRun(t, t.TempDir())
	a.promote(1)
	if err := a.named().PutInFlight(t.Context(), "payout", []byte("begun")); err != nil {
		t.Fatal(err)
	}
	a.disk.save(true)
	file := read(t, filepath.Join(a.cfg.Dir, copyFileName))
	if err := a.named().Remove(t.Context(), "payout"); err != nil {
		t.Fatal(err)
	}
	if lost, _, err := Salvage(bytes.NewReader(file), a.Terms(), a.Pos().N); len(lost) > 0 || err != nil {
		t.Errorf("a whole log has lost %+v, %v", lost, err)
	}
	other := []Term{{Epoch: 1, Master: InstanceID{1}.String(), From: 1}}
	lost, shared, err := Salvage(bytes.NewReader(file), other, 100)
	if len(lost) != 1 || !lost[0].InFlight || lost[0].Existed || shared != 0 || err != nil {
		t.Errorf("another log has lost %+v after record %d, %v", lost, shared, err)
	}
	if _, _, err := Salvage(strings.NewReader("I am no copy of a cache"), nil, 0); err == nil {
		t.Error("any text is a copy")
	}
}

// An entry and a message with one id are put and removed in each order, and the cluster's log ends after each step.
// Wherever the message is stored, the lost changes turn what the cluster has into what the file has.
func TestSalvageByIdentity(t *testing.T) {
	const steps = 4
	for story := 0; story < 1<<(2*steps); story += effort.Count(7, 1) {
		a := opened(t, func(cfg *Config) { asMaps(false)(cfg); cfg.Dir = t.TempDir() })
		a.promote(1)
		var states [][2]string // the entry and the message after each step; empty: there is none
		var ends []uint64
		var now [2]string
		for step := range steps {
			kind, removes := story>>(2*step)&1, story>>(2*step)&2 != 0
			now[kind] = [2]string{fmt.Sprint("paid ", step), string(testMessage("o", step))}[kind]
			var err error
			switch m, exists := a.named().Message("o"); {
			case !removes:
				_, err = a.named().Write(t.Context(), "o", []byte(now[kind]), kind == 1)
			case kind == 0:
				now[kind], err = "", a.named().Map().Remove(t.Context(), "o")
			case exists && a.cfg.Maps.isMessage(m.Key, m.Value):
				now[kind], err = "", a.named().Remove(t.Context(), m.Key)
			default:
				now[kind] = ""
			}
			if err == nil {
				err = a.disk.writePending() // the first step is in the snapshot
			}
			if err != nil {
				t.Fatal(err)
			}
			states, ends = append(states, now), append(ends, a.Pos().N)
		}
		file := read(t, filepath.Join(a.cfg.Dir, copyFileName))
		for step, got := range states {
			lost, _, err := a.cfg.Maps.Salvage(bytes.NewReader(file), a.Terms(), ends[step])
			for _, s := range lost {
				kind := len(s.Keys()) - 1
				if had := states[step][kind]; s.Existed != (had != "") || s.Existed && !s.IsVersion("o", []byte(had)) {
					t.Fatalf("%q, from step %d: the cluster has %q, but the change is %+v", states, step, had, s)
				}
				if had := []byte(states[step][kind]); s.Existed && s.Outdated(had, ends[steps-1]+1) != (kind == 0) {
					t.Fatalf("%q, from step %d: only a message can move without a change: %+v", states, step, s)
				}
				got[kind] = string(s.Value)
			}
			if got != now || err != nil {
				t.Fatalf("%q, from step %d: the changes give %q, %v", states, step, got, err)
			}
		}
		_ = a.Close()
	}
}

func TestSalvageSkipsARecordWithAnImpossibleCacheIndex(t *testing.T) {
	a := notRun(t, t.TempDir())
	a.promote(1)
	a.put("k", "v")
	a.disk.save(true)

	body := make([]byte, oplog.BatchHeaderSize)
	header := oplog.BatchHeader{Epoch: 1, First: a.Pos().N + 1, Count: 1}
	header.Put(body)
	record := oplog.Record{Op: oplog.OpPut, Cache: MaxCaches, Key: []byte("bad")}
	file := append(read(t, filepath.Join(a.cfg.Dir, copyFileName)), frame.New(frame.Live, record.Append(body))...)

	lost, _, err := Salvage(bytes.NewReader(file), nil, 0)
	if err != nil || len(lost) != 1 || lost[0].Key != "k" {
		t.Errorf("Salvage = %+v, %v, want only the entry k", lost, err)
	}
}
