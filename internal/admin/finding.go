package admin

// Finding is a problem that exists now, or advice.
type Finding struct {
	Code string `json:"code"`
	// Text is the summary and the first remedy on one line, which logs and pipes get. Scripts should match Code.
	Text string `json:"text"`
	// Of names what the problem is about, such as a peer. It distinguishes problems that have the same Code.
	Of string `json:"-"`

	// Summary says in one sentence what is wrong. It and the following fields are for people, so their wording may
	// change. They are empty in a reason why an instance is not ready.
	Summary string `json:"summary,omitempty"`
	// Detail gives the cause or the consequences. It may be empty.
	Detail string `json:"detail,omitempty"`
	// Remedies lists what an operator can do. The first one is safe.
	Remedies List[Remedy] `json:"remedies,omitempty"`
	// Links names the messages that the finding is about.
	Links List[FindingLink] `json:"links,omitempty"`
}

// Remedy is one thing that an operator can do about a [Finding].
type Remedy struct {
	// Text says what to do, and under which condition.
	Text string `json:"text"`
	// Risk says what harm the remedy can do. It is empty for a safe remedy.
	Risk string `json:"risk,omitempty"`
	// Command is one command with its arguments, which are quoted for a POSIX shell. It may be empty.
	Command string `json:"command,omitempty"`
	// On says where to run Command. It is the name of an instance, or a phrase such as "the master".
	On string `json:"on,omitempty"`
	// Subcommand and Arguments are the parts of Command before and after the flags that choose an instance, so that a
	// client can put its own flags between them. Both are empty if Command connects to no instance.
	Subcommand string `json:"subcommand,omitempty"`
	Arguments  string `json:"arguments,omitempty"`
}

// FindingLink names either one message, or a list of messages.
type FindingLink struct {
	// ID is the key of a message, and Workflow is its workflow, if that is known.
	ID       string `json:"id,omitempty"`
	Workflow string `json:"workflow,omitempty"`
	// State is the state or phase that selects the list.
	State string `json:"state,omitempty"`
}
