package mirror

import "slices"

// maxDoneBy limits how many workflows are stored in Message.DoneBy. The oldest are dropped first.
const maxDoneBy = 32

// doneBy returns all workflows that have completed the message.
func (m *Message) doneBy() []string {
	if m.State == Done && m.Workflow != "" {
		return withName(m.DoneBy, m.Workflow)
	}
	return m.DoneBy
}

// withName returns a copy of names that ends with name, and has at most maxDoneBy elements.
func withName(names []string, name string) []string { return withNameLimited(names, name, maxDoneBy) }

// withNameLimited returns a copy of names that ends with name. It drops the first names beyond the limit.
func withNameLimited(names []string, name string, limit int) []string {
	names = withoutName(names, name)
	return slices.Concat(names[max(0, len(names)+1-limit):], []string{name})
}

// withoutName returns names without name, and leaves the argument unchanged.
func withoutName(names []string, name string) []string {
	i := slices.Index(names, name)
	if i < 0 {
		return names
	}
	return slices.Concat(names[:i], names[i+1:])
}
