package record

import "time"

// LooseEndLifetime is for how long the operator gets advice about a message with a loose end.
const LooseEndLifetime = 24 * time.Hour

// Loose says why a message may be half done, so that an operator should look at it. That is called a loose end. At most
// one field is set.
type Loose struct {
	// Effect is the name of an effect that an operator should check although the message has ended.
	Effect string
	// Refused says that a planned stop has refused the message, although its source may not deliver it again.
	Refused bool
	// Exhausted says that the message has failed, and that its source has used up its limit of deliveries. The message
	// may still be in flight.
	Exhausted bool
	// Incomplete says that the handler has called Deliver for a further message, and has gone on although the cluster
	// refused that call.
	Incomplete bool
	// Evictable says that the message has failed for good with a checkpoint, and that its workflow had no room to set
	// it aside.
	Evictable bool
}

// IsSet reports whether l contains a reason why the message may be half done.
func (l Loose) IsSet() bool { return l != Loose{} }

// LooseEnd describes a message that may be half done, for the advice to the operator. Its record has Journal.Loose.
type LooseEnd struct {
	Key, Workflow string
	Loose         Loose
	At            time.Time
	// Doubt names an effect that may have happened, if the message has one.
	Doubt Doubt
	// Unkept counts the workflow's further messages that a planned stop has refused, and for which no record was
	// stored.
	Unkept int
}

// LooseEnd describes why the message may be half done. at is when its record was written.
func (r *Record) LooseEnd(at time.Time) LooseEnd {
	return LooseEnd{
		Key:      r.Key,
		Workflow: r.Workflow,
		Loose:    r.Loose,
		At:       at,
		Doubt:    r.Doubt(at),
		Unkept:   int(r.Unkept),
	}
}

// DropLooseEnd clears Loose, the note that the message may be half done, and the fields that only describe that note.
func (r *Record) DropLooseEnd() {
	if r.Loose.IsSet() && r.Stage() == StageDone {
		r.RefusedInner = nil
	}
	r.Loose = Loose{}
	r.Unkept = 0
}

// HasLooseEnd reports whether an operator should look at the message, although it is not in flight.
func (r *Record) HasLooseEnd() bool {
	return r.Loose.IsSet() && r.Age < LooseEndLifetime && !r.hasLooseEndOfDecline()
}

// FailedLastEffect returns the name of the message's last effect if that has failed with an ordinary error, something
// has begun before it, and neither an undo nor parts have followed. Otherwise it returns "". Effects inside another
// effect do not count as the last one.
func (r *Record) FailedLastEffect() string {
	last := len(r.Effects) - 1
	for last > 0 && r.Effects[last].Nested { // the outer effect says whether another try is needed
		last--
	}
	if last < 0 || r.Effects[last].Nested || r.Effects[last].State != EffectFailed {
		return ""
	}

	e := &r.Effects[last]
	others := Journal{Undos: r.Undos, Checkpoints: r.Checkpoints}
	isFollowed := others.NextOrder() > e.Order
	if isFollowed || last+others.Entries() == 0 {
		return ""
	}
	return e.Name
}

// hasLooseEndOfDecline reports whether the message has a loose end that release 0.7.0 has stored although nothing is
// half done. In that case one effect has failed permanently after another had an ordinary error, and the message has no
// undo.
func (r *Record) hasLooseEndOfDecline() bool {
	isDeclined := r.Stage().IsFinal() && r.Has(EffectPermanent)
	if !isDeclined || r.FailedLastEffect() != "" || len(r.Undos) > 0 {
		return false
	}

	first := r.FirstUnknown()
	return first.State == EffectFailed && first.Name == r.Loose.Effect
}
