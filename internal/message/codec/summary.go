package codec

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/archive"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file converts between messages and the items of the archive. An item's outcome is an envelope without the fields
// that differ from message to message, so that hundreds of deliveries share one outcome.

// hashPlaceholder replaces a stamp or fingerprint in an archived message, if that is stored only as part of the item's
// hash. It is not valid UTF-8, so it equals no real value.
const hashPlaceholder = "\xff"

// Summarize is the [archive.Summarizer] for messages. It reduces the record of a delivery to what a repeated delivery
// needs: its state, the status of its reply, and if necessary its effects. It also archives the runs of durable
// workflows, and the reported messages that are done under profiler.Once.
func Summarize(value []byte) (_ archive.Item, ok bool) {
	msg, err := Decode(value)
	if msg.Kind() == record.Note && IsAcknowledgementKey(msg.ID) { // Its eviction forgets no id.
		return archive.Item{Workflow: msg.Workflow}, true
	}
	if err == nil && !msg.IsMessage() {
		return summarizeRun(&msg)
	}
	isDoneOnce := msg.once && msg.State == Done
	if err != nil || (!msg.IsDelivery() && !isDoneOnce) {
		return archive.Item{}, false
	}

	r := msg.Record()
	rest := Envelope{State: msg.State, Stamp: msg.Stamp}
	j := record.Journal{Sender: record.Sender{Source: r.Source, Fingerprint: r.Fingerprint, IsBroker: r.IsBroker}}
	j.Reply = statusOnly(r.Reply)

	keepsEffects := needsEffects(&r)
	switch {
	case r.IsReplaced(): // no delivery may find this record
		return archive.Item{Workflow: msg.Workflow}, true
	case keepsEffects:
		rest.Error = msg.Error
		rest.Attempts = msg.Attempts
		j.Effects = r.Effects
		j.Undos = r.Undos
		j.Checkpoints = r.Checkpoints
		j.Earlier = r.Earlier
	case r.Stage() == record.StageDone: // the state alone is enough
	case r.Stage() == record.StageCancelled:
		rest.Error = msg.Error
	case r.Stage() == record.StageFinal:
		rest.Error = "it has failed for good, and its error is no longer stored"
	default: // the next delivery behaves the same without a record
		return archive.Item{Workflow: msg.Workflow, Hash: archive.HashOf(r.ID, "")}, true
	}

	// Move the fingerprint or the stamp into the hash, so that many deliveries have the same outcome.
	var content string
	switch {
	case keepsEffects: // a restored record needs both the fingerprint and the stamp
	case j.Fingerprint != "":
		content = j.Fingerprint
		j.Fingerprint = hashPlaceholder
	case rest.Stamp != "":
		content = rest.Stamp
		rest.Stamp = hashPlaceholder
	}

	id := r.ID
	if isDoneOnce { // The key of a reported message is its id, whatever its form.
		id = r.Key
	}

	rest.journal = appendJournal(make([]byte, 0, 32), &j, r.Stage())
	outcome, _ := rest.AppendBinary(make([]byte, 0, 64)) // its fields were encoded before
	return archive.Item{Workflow: msg.Workflow, Hash: archive.HashOf(id, content), Outcome: outcome}, true
}

// needsEffects reports whether the archive has to keep the effects of an evicted delivery. It has to if a further
// attempt would skip one of them, or if the handler has called an undo. It also keeps those of a cancelled message,
// because an operator has to check the effects that had begun.
func needsEffects(r *record.Record) bool {
	if len(r.Undos) > 0 {
		return true
	}
	if r.Stage() == record.StageCancelled && r.Entries() > 0 {
		return true
	}
	settled := r.HasProgress() || (r.Stage() == record.StageFailed && r.Has(record.EffectPermanent))
	others := r.Entries() > 1 || len(r.Earlier) > 0
	return r.Stage() != record.StageDone && (settled || others)
}

// statusOnly returns a reply without its headers and its body. The status of a gRPC call stays. A reply that has
// nothing else stays whole.
func statusOnly(r delivery.Reply) delivery.Reply {
	head := delivery.StatusOnly(r.Head)
	return delivery.Reply{Head: head, Cut: r.Cut || len(r.Body) > 0 || !bytes.Equal(head, r.Head)}
}

// recordOfItem rebuilds the record of an archived delivery, for a new delivery with this id, stamp and fingerprint. The
// archive may have the old stamp or fingerprint only as part of a hash. The record then gets the given value if that
// matches the hash or is empty, and otherwise keeps hashPlaceholder, which equals no value. ok is false if the item
// belongs to another message.
func recordOfItem(item archive.Item, id, stamp, fingerprint string) (_ record.Record, ok bool) {
	msg, err := Decode(item.Outcome)
	msg.ID = id
	msg.Workflow = item.Workflow
	msg.Updated = time.Now().Add(-item.Age).UnixMilli()

	fits := func(content string) bool { return content == "" || item.Hash == archive.HashOf(id, content) }
	stampFits := msg.Stamp == hashPlaceholder && fits(stamp)
	if stampFits {
		msg.Stamp = stamp
	}

	r := msg.StoredRecord()
	switch {
	case r.Fingerprint == hashPlaceholder && fits(fingerprint):
		r.Fingerprint = fingerprint
	case r.Fingerprint == hashPlaceholder, stampFits: // the hash covers more than the id, so skip the next check
	case item.Hash != archive.HashOf(id, ""):
		return r, false
	}
	return r, err == nil && !delivery.Differ(stamp, r.Stamp)
}

// stampHash returns a hash that distinguishes the archived messages with one id, or zero if the message has no stamp.
func stampHash(item archive.Item, id string) archive.Hash {
	msg, _ := Decode(item.Outcome) // recordOfItem has checked the outcome
	switch msg.Stamp {
	case "":
		return archive.Hash{}
	case hashPlaceholder:
		return item.Hash
	default:
		return archive.HashOf(id, msg.Stamp)
	}
}

// stampsDiffer reports whether two items stand for different messages that had the same id.
func stampsDiffer(a, b archive.Item, id string) bool {
	x := stampHash(a, id)
	y := stampHash(b, id)
	none := archive.Hash{}
	return x != none && y != none && x != y
}

// summarizeRun reduces the run of a durable workflow to what a repeated start needs. The outcome's payload is the run's
// header with only its state. The digest of its input goes into the hash, so that many runs have the same outcome.
// Nothing remains of a child, because a parent that begins anew has to start it again.
func summarizeRun(msg *Envelope) (_ archive.Item, ok bool) {
	var header struct {
		State       string `json:"state"`
		Child       bool   `json:"child,omitempty"`
		InputDigest string `json:"inputDigest,omitempty"`
	}
	line, _, _ := bytes.Cut(msg.Payload, []byte("\n"))
	if json.Unmarshal(line, &header) != nil {
		return archive.Item{}, false
	}
	if header.Child || msg.Kind() == record.Note {
		return archive.Item{Workflow: msg.Workflow}, true
	}

	hash := archive.HashOf(msg.ID, header.InputDigest)
	header.InputDigest = ""

	rest := Envelope{State: msg.State}
	rest.Payload, _ = json.Marshal(header) // Texts and a bool always have a form in JSON.
	outcome, _ := rest.AppendBinary(nil)   // Its fields are short.
	return archive.Item{Workflow: msg.Workflow, Hash: hash, Outcome: outcome}, true
}

// Archived returns the newest record of each workflow among the archive's items for an id. An older record takes
// precedence if it says that the same message is done. The stamp and the fingerprint are those of the present delivery.
func Archived(items []archive.Item, id, stamp, fingerprint string) (all []record.Record) {
	var newest []archive.Item // one for each element of all
	for _, item := range items {
		r, ok := recordOfItem(item, id, stamp, fingerprint)
		if !ok {
			continue
		}

		i := slices.IndexFunc(all, func(o record.Record) bool { return o.Workflow == r.Workflow })
		switch {
		case i < 0:
			all = append(all, r)
			newest = append(newest, item)
		case r.Stage() == record.StageDone && r.Fingerprint != hashPlaceholder && !stampsDiffer(item, newest[i], id):
			all[i] = r
		}
	}
	return all
}
