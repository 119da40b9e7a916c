package delivery

// Filter is a value of `messages ls --state` that is no state of its own.
type Filter struct {
	Name string
	// Help continues the sentence "--state NAME lists", and is wrapped for a terminal.
	Help string
}

// These are the names of the filters.
const (
	StateRepeated   = "repeated"
	StateUnfinished = "unfinished"
	StateInDoubt    = "in-doubt"
)

// Filters defines the filters for the command line, its help and the API. The instance has a selector for each.
var Filters = [...]Filter{
	{StateRepeated, `the messages and runs, finished ones too, in which a
step may have had its effect twice. REPEATED names those steps.`},
	{StateUnfinished, `the messages that owe an undo, and all that status
reports as stuck, half done or refused. UNFINISHED says why.`},
	{StateInDoubt, `the deliveries with an effect that may have happened, if
they have ended without success, or nobody has delivered them for a minute.`},
}

// FilterNames returns the names of the [Filters].
func FilterNames() (names []string) {
	for _, f := range Filters {
		names = append(names, f.Name)
	}
	return names
}

// FilterHelp returns the lines of help for all [Filters].
func FilterHelp() (text string) {
	for _, f := range Filters {
		text += "--state " + f.Name + " lists " + f.Help + "\n"
	}
	return text
}

// StateReplaced is the state of a half-done delivery whose source has since used its id for another message, as Kafka
// does with the offsets of a topic that was created anew. Lists show this state, but cannot be filtered by it.
const StateReplaced = "replaced"
