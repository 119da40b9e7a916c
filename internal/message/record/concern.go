package record

// Concern is a reason for which a message needs an operator. A message can have several.
type Concern uint8

// These are the concerns. The first three are the loose ends; see [Loose].
const (
	// SourceExhausted is a message whose source has used up its deliveries.
	SourceExhausted Concern = iota
	// RefusedByStop is a message that a planned stop has refused, and that its source may not repeat.
	RefusedByStop
	// HalfDone is a message with any other loose end.
	HalfDone
	// InDoubt is an ended message for which [Record.NeedsCheck] or [Record.HasOverruledCancel] is true.
	InDoubt
	// PartlyDone is an ended message that is not in doubt, and for which [Record.IsPartlyDone] is true.
	PartlyDone
	// SetAside is a message that counts towards its workflow's limit of those that are given up or kept.
	SetAside
	// Stranded is a message for which [Record.IsStranded] is true.
	Stranded

	// Concerns is the number of concerns.
	Concerns
)

// HasConcern reports whether the message needs an operator for this reason.
func (r *Record) HasConcern(c Concern) bool {
	hasEnded := !r.Stage().IsInFlight()
	switch c {
	case SourceExhausted:
		return r.HasLooseEnd() && r.Loose.Exhausted
	case RefusedByStop:
		return r.HasLooseEnd() && r.Loose.Refused
	case HalfDone:
		return r.HasLooseEnd() && !r.Loose.Exhausted && !r.Loose.Refused
	case InDoubt:
		return hasEnded && (r.NeedsCheck() || r.HasOverruledCancel())
	case PartlyDone:
		return hasEnded && r.IsPartlyDone() && !r.NeedsCheck()
	case SetAside:
		return r.IsSetAside() && !r.LacksResult() && !r.LacksInner()
	}
	return r.IsStranded()
}
