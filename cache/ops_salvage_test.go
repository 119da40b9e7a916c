package cache

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/test/effort"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// Salvage finds nothing if the cluster's log contains the whole file, and everything if the two share no term.
func TestSalvage(t *testing.T) {
	a := openCache(t, keptIn(t.TempDir()))
	a.promote(1)
	if err := a.named().PutInFlight(t.Context(), "payout", []byte("begun")); err != nil {
		t.Fatal(err)
	}
	a.disk.save(atStop)
	file := read(t, filepath.Join(a.cfg.Dir, copyFileName))

	if err := a.named().Remove(t.Context(), "payout"); err != nil {
		t.Fatal(err)
	}
	if lost, _, err := (Format{}).Salvage(bytes.NewReader(file), a.Terms(), a.Pos().N); len(lost) > 0 || err != nil {
		t.Errorf("Salvage against the same log = %+v, %v, want nothing", lost, err)
	}

	other := []cachetypes.LogTerm{{Epoch: 1, Master: InstanceID{1}.String(), From: 1}}
	lost, shared, err := Format{}.Salvage(bytes.NewReader(file), other, 100)
	if len(lost) != 1 || !lost[0].InFlight || lost[0].Existed || shared != 0 || err != nil {
		t.Errorf("Salvage against another log = %+v, %d, %v, want one new entry in flight and no shared record",
			lost, shared, err)
	}

	if _, _, err := (Format{}).Salvage(strings.NewReader("I am no copy of a cache"), nil, 0); err == nil {
		t.Error("Salvage accepts a file that is not a copy of a cache")
	}
}

// An entry and a message with one id are put and removed in each order, and the cluster's log ends after each step.
// Wherever the message is stored, the lost changes turn what the cluster has into what the file has.
func TestSalvageByIdentity(t *testing.T) {
	t.Parallel()
	const ofEntry, ofMessage = 0, 1
	const steps = 4
	for story := 0; story < 1<<(2*steps); story += effort.Count(system.Count(19, 7), 1) {
		a := openCache(t, func(cfg *Config) { asMaps(evictWhenFull)(cfg); cfg.Dir = t.TempDir() })
		a.promote(1)

		var states [][2]string // the entry and the message after each step; empty: there is none
		var ends []uint64
		var now [2]string

		// Each step has two bits in story. They choose the entry (0) or the message (1), and a put or a removal.
		for step := range steps {
			kind, removes := story>>(2*step)&1, story>>(2*step)&2 != 0
			now[kind] = [2]string{fmt.Sprint("paid ", step), string(testMessage("o", step))}[kind]
			var err error
			switch m, exists := a.named().Message("o"); {
			case !removes:
				_, err = a.named().Write(t.Context(), "o", []byte(now[kind]), kind == ofMessage)
			case kind == ofEntry:
				now[kind], err = "", a.named().Map().Remove(t.Context(), "o")
			case exists && idReader(a.cfg.Format.ID).isMessage(m.Key, m.Value):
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

		// The cluster's log ends after each step in turn. The salvaged changes must lead from there to the final state.
		file := read(t, filepath.Join(a.cfg.Dir, copyFileName))
		for step, got := range states {
			lost, _, err := a.cfg.Format.Salvage(bytes.NewReader(file), a.Terms(), ends[step])
			for _, s := range lost {
				kind := len(s.Keys()) - 1 // An entry has one key, and a message two.
				had := states[step][kind]
				if s.Existed != (had != "") || s.Existed && !s.IsVersion("o", []byte(had)) {
					t.Fatalf("%q, from step %d: the cluster has %q, but the change is %+v", states, step, had, s)
				}
				if s.Existed && s.Outdated([]byte(had), ends[steps-1]+1) != (kind == ofEntry) {
					t.Fatalf("%q, from step %d: only a message can move without a change: %+v", states, step, s)
				}
				got[kind] = string(s.Value)
			}
			if got != now || err != nil {
				t.Fatalf("%q, from step %d: the changes give %q, %v, want %q", states, step, got, err, now)
			}
		}
		_ = a.Close()
	}
}

func TestSalvageSkipsARecordWithAnImpossibleCacheIndex(t *testing.T) {
	a := openCache(t, keptIn(t.TempDir()))
	a.promote(1)
	a.put("k", "v")
	a.disk.save(atStop)

	body := make([]byte, oplog.BatchHeaderSize)
	header := oplog.BatchHeader{Epoch: 1, First: a.Pos().N + 1, Count: 1}
	header.Put(body)
	record := oplog.Record{Op: oplog.OpPut, Cache: MaxCaches, Key: []byte("bad")}
	file := append(read(t, filepath.Join(a.cfg.Dir, copyFileName)), frame.New(frame.Live, record.Append(body))...)

	lost, _, err := Format{}.Salvage(bytes.NewReader(file), nil, 0)
	if err != nil || len(lost) != 1 || lost[0].Key != "k" {
		t.Errorf("Salvage = %+v, %v, want only the entry k", lost, err)
	}
}

// salvageMadeCopy returns the changes of a made file that a cluster lacks whose log ends at the record last.
func salvageMadeCopy(t *testing.T, file []byte, last uint64) []Salvaged {
	t.Helper()
	var cfg Config
	asMaps(evictWhenFull)(&cfg)

	terms := []cachetypes.LogTerm{{Epoch: 1, Master: madeTerm.term.Instance.String(), From: 1}}
	lost, _, err := cfg.Format.Salvage(bytes.NewReader(file), terms, last)
	if err != nil {
		t.Fatal(err)
	}
	return lost
}

// describeSalvaged says what each change does to the cluster. A message is named by both of its keys.
func describeSalvaged(lost []Salvaged) string {
	var all []string
	for _, s := range lost {
		verb := "add"
		switch {
		case s.Removed:
			verb = "remove"
		case s.Existed:
			verb = "change"
		}

		keys := strings.ReplaceAll(strings.Join(s.Keys(), "|"), alternateKeySuffix, "'")
		all = append(all, strings.TrimSpace(fmt.Sprint(verb, " ", keys, " ", string(s.Value))))
	}
	return strings.Join(all, ", ")
}

// A file has a snapshot and a log, and the cluster has its records up to the number shared. Salvage returns the net
// effect of the rest. In the results, m|m' is the message m, under its id or its alternate key.
func TestSalvageReturnsTheLastChangeOfEachEntryAndMessage(t *testing.T) {
	type log = []oplog.Record
	op := func(op oplog.Op, key string) oplog.Record { return oplog.Record{Op: op, Key: []byte(key)} }
	inOther := func(rec oplog.Record) oplog.Record {
		rec.Cache = 1
		return rec
	}
	remove := op(oplog.OpRemove, "k")
	update := recordOfPut("k", "new")
	moved := alternateKey("m")

	// The snapshot has the entry k, the message m, and the message n under its alternate key. The log begins at 11.
	snapshot := frame.New(frame.Snapshot, slices.Concat(
		snapshotEntryBytes(5, recordOfPut("k", "old")),
		snapshotEntryBytes(6, recordOfPut("m", "message m 1")),
		snapshotEntryBytes(7, recordOfPut(alternateKey("n"), "message n 1")),
	))
	for name, c := range map[string]struct {
		log    log
		shared uint64
		want   string
	}{
		"a new entry":                 {log{recordOfPut("x", "1")}, 10, "add x 1"},
		"an update":                   {log{update}, 10, "change k new"},
		"a removal":                   {log{remove}, 10, "remove k"},
		"an eviction":                 {log{op(oplog.OpEvict, "k")}, 10, ""},
		"an entry that came and went": {log{recordOfPut("x", "1"), op(oplog.OpRemove, "x")}, 10, ""},
		"a repeated removal":          {log{remove, remove}, 11, ""},
		"a drop of diverged entries":  {log{op(oplog.OpDropDiverged, "k"), update}, 11, "change k new"},
		"an entry replaces a message": {log{recordOfPut("m", "entry")}, 10, "remove m|m', add m entry"},
		"a message makes way": {
			log{recordOfPut(moved, "message m 1"), recordOfPut("m", "entry")},
			10, "change m|m' message m 1, add m entry",
		},
		"a message under both keys": {
			log{recordOfPut(moved, "message m 2"), recordOfPut("m", "message m 3")},
			10, "change m|m' message m 3",
		},
		"a message returns to its id": {log{recordOfPut("n", "message n 2")}, 10, "change n|n' message n 2"},
		"an update in a new cache": {
			log{inOther(op(oplog.OpDeclare, "other")), inOther(update), inOther(recordOfPut("k", "newer"))},
			12, "change k newer",
		},
	} {
		t.Run(name, func(t *testing.T) {
			file := copyFileWith(snapshot, logFrameFrom(11, c.log...))
			if got := describeSalvaged(salvageMadeCopy(t, file, c.shared)); got != c.want {
				t.Errorf("changes = %q, want %q", got, c.want)
			}
		})
	}
}

// A snapshot has an entry from a record after the end of the file's log. The cluster has that record of the same term,
// so nothing is lost.
func TestSalvageCountsSnapshotEntriesBeyondTheFilesLogAsShared(t *testing.T) {
	file := copyFileWith(frame.New(frame.Snapshot, snapshotEntryBytes(fileBase+5, recordOfPut("k", "v"))))
	if got := describeSalvaged(salvageMadeCopy(t, file, fileBase+5)); got != "" {
		t.Errorf("changes = %q, want none", got)
	}
}

func TestSalvageReturnsAReadErrorWithWhatItHasFound(t *testing.T) {
	log := logFrameFrom(11, recordOfPut("k", "v"), oplog.Record{Op: oplog.OpRemove, Key: []byte("k")})
	for name, c := range map[string]struct {
		file  []byte
		found int
	}{
		"an entry": {
			copyFileWith(frame.New(frame.Snapshot, snapshotEntryBytes(5, recordOfPut("k", "v")))), 1,
		},
		"a removed entry":    {copyFileWith(log), 0},
		"nothing":            {copyFileWith(), 0},
		"a malformed record": {copyFileWith(frame.New(frame.Live, append(recordBatchFrom(11), 1))), 0},
	} {
		t.Run(name, func(t *testing.T) {
			open := func() io.Reader { return io.MultiReader(bytes.NewReader(c.file), iotest.ErrReader(errBrokenDisk)) }
			lost, _, err := Format{}.Salvage(open(), nil, 0)
			wantErrorText(t, err, errBrokenDisk.Error())

			read := 0
			err = readCopy(open(), func(string, *Entry) error { read++; return nil })
			wantErrorText(t, err, errBrokenDisk.Error())
			if len(lost) != c.found || read != c.found {
				t.Errorf("Salvage finds %d entries and readCopy %d, want %d", len(lost), read, c.found)
			}
		})
	}
}

// A file and the cluster share the records up to 11. Each case has the cluster's present value and its record. A later
// record outdates the salvaged change, unless it has only moved a message to its other key.
func TestSalvagedChangeIsOutdatedByALaterWriteButNotByAMove(t *testing.T) {
	log := logFrameFrom(11, recordOfPut("m", "message m shared"), recordOfPut("m", "message m lost"))
	message := salvageMadeCopy(t, copyFileWith(log), 11)[0]
	entry := Salvaged{lastShared: 11, sharedHash: hashOf("shared")}

	for name, c := range map[string]struct {
		change   Salvaged
		value    string
		n        uint64
		outdated bool
	}{
		"an entry that is unchanged":      {entry, "shared", 11, false},
		"an entry that was written again": {entry, "shared", 12, true},
		"a message that has moved":        {message, "message m shared", 12, false},
		"a message that has changed":      {message, "message m other", 12, true},
	} {
		t.Run(name, func(t *testing.T) {
			if got := c.change.Outdated([]byte(c.value), c.n); got != c.outdated {
				t.Errorf("outdated: %v, want %v", got, c.outdated)
			}
		})
	}
}
