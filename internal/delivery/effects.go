package delivery

import "github.com/interlok-ha/interlok-ha/internal/hidden"

// StateRepeated is the filter of a list that selects the messages with Effects.Repeated. It is no state of its own.
const StateRepeated = "repeated"

// Effects is what a list of messages says about the steps that act outside. admin.Message has it in a hidden.Field.
type Effects struct {
	// Doubt lists the steps that may have had an effect: they failed, or their outcome is unknown.
	Doubt []string `json:"doubt,omitempty"`
	// Repeated lists the steps that may have had their effect twice. A run has it only with the state "repeated".
	Repeated []string `json:"repeated,omitempty"`
}

// EffectsOf returns the effects of an *admin.Message.
func EffectsOf(m hidden.Holder[*Effects]) Effects {
	if e := *hidden.Of(m); e != nil {
		return *e
	}
	return Effects{}
}

// SetEffects stores the effects in an *admin.Message.
func SetEffects(m hidden.Holder[*Effects], e Effects) {
	if len(e.Doubt)+len(e.Repeated) > 0 {
		*hidden.Of(m) = &e
	}
}
