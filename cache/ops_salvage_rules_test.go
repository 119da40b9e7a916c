package cache

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
)

// salvageMadeCopy returns the changes of a made file that a cluster lacks whose log ends at the record last.
func salvageMadeCopy(t *testing.T, file []byte, last uint64) []Salvaged {
	t.Helper()
	var cfg Config
	asMaps(false)(&cfg)

	terms := []Term{{Epoch: 1, Master: madeTerm.term.Instance.String(), From: 1}}
	lost, _, err := cfg.Maps.Salvage(bytes.NewReader(file), terms, last)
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

func TestSalvageReturnsTheLastChangeOfEachEntryAndMessage(t *testing.T) {
	type log = []oplog.Record
	op := func(op oplog.Op, key string) oplog.Record { return oplog.Record{Op: op, Key: []byte(key)} }
	inOther := func(rec oplog.Record) oplog.Record {
		rec.Cache = 1
		return rec
	}
	remove := op(oplog.OpRemove, "k")
	update := madePut("k", "new")
	moved := alternateKey("m")

	// The snapshot has the entry k, the message m, and the message n under its alternate key. The log begins at 11.
	snapshot := frame.New(frame.Snapshot, slices.Concat(
		madeEntry(5, madePut("k", "old")),
		madeEntry(6, madePut("m", "message m 1")),
		madeEntry(7, madePut(alternateKey("n"), "message n 1")),
	))
	for name, c := range map[string]struct {
		log    log
		shared uint64
		want   string
	}{
		"a new entry":                 {log{madePut("x", "1")}, 10, "add x 1"},
		"an update":                   {log{update}, 10, "change k new"},
		"a removal":                   {log{remove}, 10, "remove k"},
		"an eviction":                 {log{op(oplog.OpEvict, "k")}, 10, ""},
		"an entry that came and went": {log{madePut("x", "1"), op(oplog.OpRemove, "x")}, 10, ""},
		"a repeated removal":          {log{remove, remove}, 11, ""},
		"a drop of diverged entries":  {log{op(oplog.OpDropDiverged, "k"), update}, 11, "change k new"},
		"an entry replaces a message": {log{madePut("m", "entry")}, 10, "remove m|m', add m entry"},
		"a message makes way": {
			log{madePut(moved, "message m 1"), madePut("m", "entry")},
			10, "change m|m' message m 1, add m entry",
		},
		"a message under both keys": {
			log{madePut(moved, "message m 2"), madePut("m", "message m 3")},
			10, "change m|m' message m 3",
		},
		"a message returns to its id": {log{madePut("n", "message n 2")}, 10, "change n|n' message n 2"},
		"an update in a new cache": {
			log{inOther(op(oplog.OpDeclare, "other")), inOther(update), inOther(madePut("k", "newer"))},
			12, "change k newer",
		},
	} {
		t.Run(name, func(t *testing.T) {
			file := madeCopy(snapshot, madeLog(11, c.log...))
			if got := describeSalvaged(salvageMadeCopy(t, file, c.shared)); got != c.want {
				t.Errorf("changes = %q, want %q", got, c.want)
			}
		})
	}
}

func TestSalvageCountsSnapshotEntriesBeyondTheFilesLogAsShared(t *testing.T) {
	file := madeCopy(frame.New(frame.Snapshot, madeEntry(madeBase+5, madePut("k", "v"))))
	if got := describeSalvaged(salvageMadeCopy(t, file, madeBase+5)); got != "" {
		t.Errorf("changes = %q, want none", got)
	}
}

func TestSalvageFailsAtAnUnreadablePartOnlyIfItHasFoundNothingBefore(t *testing.T) {
	log := madeLog(11, madePut("k", "v"), oplog.Record{Op: oplog.OpRemove, Key: []byte("k")})
	for name, c := range map[string]struct {
		file []byte
		err  string
	}{
		"an entry":           {madeCopy(frame.New(frame.Snapshot, madeEntry(5, madePut("k", "v")))), ""},
		"a removed entry":    {madeCopy(log), ""},
		"nothing":            {madeCopy(), errRigDisk.Error()},
		"a malformed record": {madeCopy(frame.New(frame.Live, append(madeBatch(11), 1))), errRigDisk.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, err := Salvage(io.MultiReader(bytes.NewReader(c.file), iotest.ErrReader(errRigDisk)), nil, 0)
			wantRigError(t, err, c.err)
		})
	}
}

func TestSalvagedChangeIsOutdatedByALaterWriteButNotByAMove(t *testing.T) {
	log := madeLog(11, madePut("m", "message m shared"), madePut("m", "message m lost"))
	message := salvageMadeCopy(t, madeCopy(log), 11)[0]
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
		if got := c.change.Outdated([]byte(c.value), c.n); got != c.outdated {
			t.Errorf("%s: outdated: %v, want %v", name, got, c.outdated)
		}
	}
}
