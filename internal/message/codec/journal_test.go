package codec

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

const storedJournal = "\x25\x02\x80\x01\x02fp\x03201\x02ok\x01\x04mail\x03" +
	"\x04card\x00\x07\x01\x08declined" + "\x04ship\x011\x02\x02\x04null" + "\x00\x012\x00\x01\x00"

func TestJournalKeepsItsBytes(t *testing.T) {
	want := record.Journal{
		Sender: record.Sender{
			Source:      record.Ordered,
			Resumed:     true,
			Fingerprint: "fp",
			Reply:       delivery.Reply{Head: []byte("201"), Body: []byte("ok")},
		},
		Tries:   record.Tries{Open: true, Crashes: 2, Since: 128},
		Earlier: []string{"mail"},
		Effects: []record.Effect{
			{Name: "card", State: record.EffectPermanent, Tries: 1, Result: []byte("declined"), Followed: true},
			{Name: "ship", ID: "1", Order: 1, State: record.EffectCompleted, Tries: 2, Result: []byte("null")},
			{Name: "ship", ID: "2", Order: 2, Tries: 1},
		},
	}

	if b := appendJournal(nil, &want, record.StageActive); string(b) != storedJournal {
		t.Errorf("got %q", b)
	}

	for _, later := range []string{"", "fields of a later release"} {
		got, err := parseJournal(reader{rest: []byte(storedJournal + later)})
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v", got, err)
		}
	}

	for n := range len(storedJournal) {
		if _, err := parseJournal(reader{rest: []byte(storedJournal[:n])}); err == nil {
			t.Errorf("the first %d bytes are accepted", n)
		}
	}
}

const storedBatch = "\x80\x80\x3c\x00\x00\x00\x00\x00\x00\x00" + "\x80\x01" + "\x04rows\x017" + "\x02"

func TestJournalOfABatchIsReadWithoutItsOverflows(t *testing.T) {
	want := record.Journal{
		Notes: record.Notes{
			InnerNotes:   record.InnerNotes{Advanced: 128, FailedInner: record.Inner{Workflow: "rows", ID: "7"}},
			HandlerNotes: record.HandlerNotes{Silent: true},
		},
	}
	const written = "\x80\x80\x2c\x00\x00\x00\x00\x00\x00\x00" + "\x80\x01" + "\x04rows\x017"
	if b := appendJournal(nil, &want, record.StageActive); string(b) != written {
		t.Errorf("got %q, want %q", b, written)
	}
	if got, err := parseJournal(reader{rest: []byte(storedBatch)}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

// A reader that skips the flag and the last text sees a broker's message without a fingerprint.
func TestFingerprintOfABrokerFollowsAllOtherFields(t *testing.T) {
	const stored = "\x90\x80\x80\x02\x00\x00\x00\x00\x00\x00\x00" + "\x02fp"
	want := record.Journal{Sender: record.Sender{Source: record.Repeats, Fingerprint: "fp", IsBroker: true}}

	if b := appendJournal(nil, &want, record.StageActive); string(b) != stored {
		t.Errorf("the journal = %q, want %q", b, stored)
	}
	got, err := parseJournal(reader{rest: []byte(stored)})
	if err != nil || !reflect.DeepEqual(got, want) || got.Origin() != record.FromBroker {
		t.Errorf("the journal is read as %+v, %v, want %+v from a broker", got, err, want)
	}
}

func FuzzJournal(f *testing.F) {
	f.Add([]byte(storedBatch))
	f.Add([]byte(storedJournal))
	f.Fuzz(func(t *testing.T, b []byte) {
		j, err := parseJournal(reader{rest: b})
		if err != nil {
			return
		}

		once := appendJournal(nil, &j, record.StageActive)
		again, err := parseJournal(reader{rest: once})
		if twice := appendJournal(nil, &again, record.StageActive); err != nil || !bytes.Equal(once, twice) {
			t.Errorf("%q became %q, %v", once, twice, err)
		}
	})
}

func TestFieldsAboutDoubtsKeepTheirBytes(t *testing.T) {
	const stored = "\x80\x7c\x00\x00\x00\x00\x00\x00" + "\x01\x01a\x00\x81\x01\x01\x00" +
		"\x05" + "\x09overruled\x07" + "\x01\x05mails\x01m"
	want := record.Journal{
		Effects: []record.Effect{{Name: "a", State: record.EffectFailed, Tries: 1, Retried: true}},
		Notes: record.Notes{
			OperatorNotes: record.OperatorNotes{Acknowledged: true, OverruledCancel: 7},
			HandlerNotes:  record.HandlerNotes{Conflict: true},
			InnerNotes:    record.InnerNotes{RefusedInner: []record.Inner{{Workflow: "mails", ID: "m"}}},
		},
		Tries: record.Tries{Rested: 5 * time.Millisecond},
	}

	encoded := appendJournal(nil, &want, record.StageActive)
	if string(encoded) != stored {
		t.Errorf("the journal is encoded as %q, want %q", encoded, stored)
	}
	got, err := parseJournal(reader{rest: []byte(stored)})
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("parseJournal() = %+v, %v, want %+v", got, err, want)
	}
}

const looseJournal = "\xc0\x01\x00\x00\x00\x00\x00\x00\x01" + "\x05label\x00\x0a\x01\x011" +
	"\x05loose\x06charge" + "\x06refund"

func TestLooseEndsAndUndosKeepTheirBytes(t *testing.T) {
	label := record.Effect{Name: "label", State: record.EffectCompleted, Tries: 1, Result: []byte("1"), Nested: true}
	want := record.Journal{
		Effects: []record.Effect{label},
		Notes:   record.Notes{Loose: record.Loose{Effect: "charge"}},
		Owed:    "refund",
	}
	if b := appendJournal(nil, &want, record.StageActive); string(b) != looseJournal {
		t.Errorf("got %q", b)
	}
	if got, err := parseJournal(reader{rest: []byte(looseJournal)}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	const key = "4c9233b3-4575-8c14-a730-d908cc4dbb80"
	if got := UndoEntry(new(NewUndo("refund", ""))); got.ID != key || string(got.Result) != `["refund",""]` {
		t.Errorf("the entry of an undo is %+v, want the id %s and its names", got, key)
	}
}

func TestUnknownOutcomesAndUnkeptRefusalsKeepTheirBytes(t *testing.T) {
	const stored = "\x80\x02\x00\x00\x00\x00\x00\x00\x02" + "\x01a\x00\x31\x01\x00" + "\x01b\x00\x42\x01\x00" + "\x07"
	want := record.Journal{
		Notes: record.Notes{Unkept: 7},
		Effects: []record.Effect{
			{Name: "a", State: record.EffectFailed, Tries: 1, Outer: true, Unknown: true},
			{Name: "b", Order: 1, State: record.EffectCompleted, Tries: 1, Incomplete: true},
		},
	}
	if b := appendJournal(nil, &want, record.StageActive); string(b) != stored {
		t.Errorf("got %q", b)
	}
	if got, err := parseJournal(reader{rest: []byte(stored)}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestGivenUpMessageKeepsItsBytes(t *testing.T) {
	const stored = "\x80\x80\x03\x00\x00\x00\x00\x00\x00\x00\x05"
	j, err := parseJournal(reader{rest: []byte(stored)})
	if got := appendJournal(nil, &j, record.StageGivenUp); err != nil || j.Failures != 5 || string(got) != stored {
		t.Errorf("the journal is %+v, %v, with the bytes %q, want 5 failures and %q", j, err, got, stored)
	}
}

func TestJournalWithASecondFingerprintOpens(t *testing.T) {
	j, err := parseJournal(reader{rest: []byte("\x80\x80\xc0\x01\x00\x00\x02ab\x00\x00\x00\x00\x07")})
	if err != nil {
		t.Fatal(err)
	}

	const want = "\x80\x80\x80\x01\x00\x00\x02ab\x00\x00\x00\x00"
	if got := string(appendJournal(nil, &j, record.StageActive)); got != want {
		t.Errorf("the journal is written as %q, want %q", got, want)
	}
}
