package codec

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestArchivedReplyIsWholeOnlyIfItHadNothingButAStatus(t *testing.T) {
	for _, c := range []struct {
		head, body string
		wantCut    bool
	}{
		{"204\r\n\r\n", "", false},
		{"200\r\n\r\n", "ok", true},
		{"303\r\nLocation: /1\r\n\r\n", "", true},
	} {
		if got := statusOnly(delivery.Reply{Head: []byte(c.head), Body: []byte(c.body)}).Cut; got != c.wantCut {
			t.Errorf("cut = %v for %q %q, want %v", got, c.head, c.body, c.wantCut)
		}
	}
}

func TestArchiveComparesTheFingerprintOfABroker(t *testing.T) {
	done := record.New(record.Delivery, "o-17", "orders", record.StageDone)
	done.Sender = record.Sender{Source: record.Repeats, Fingerprint: "kettle", IsBroker: true}
	item, _ := Summarize(encode(t, &done))

	for fingerprint, wantDiffers := range map[string]bool{"kettle": false, "": false, "lamp": true} {
		r, isFound := recordOfItem(item, "o-17", "", fingerprint)
		differs := delivery.Differ(r.Fingerprint, fingerprint)
		if !isFound || differs != wantDiffers || r.Origin() != record.FromBroker {
			t.Errorf("%q finds %+v, %t, want a broker's message that differs: %t", fingerprint, r, isFound, wantDiffers)
		}
	}
}

func TestReplacedRecordStaysOutOfTheArchive(t *testing.T) {
	r := record.New(record.Delivery, "t/0/1 (replaced 7)", "", record.StageReplaced)
	r.Stamp = "7"
	r.Effects = []record.Effect{{Name: "charge", State: record.EffectCompleted}}

	if item, _ := Summarize(encode(t, &r)); item.Outcome != nil {
		t.Errorf("the archive gets %q, want nothing", item.Outcome)
	}
}
