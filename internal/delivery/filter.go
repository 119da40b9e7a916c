package delivery

// StateRepeated is the filter of a list that selects the messages with repeated steps. It is no state of its own.
const StateRepeated = "repeated"

// StateUnfinished is the filter that selects the deliveries which owe an undo, or which the status reports.
const StateUnfinished = "unfinished"

// StateInDoubt is the filter that selects the deliveries which have not succeeded, and have an effect that may have
// happened.
const StateInDoubt = "in-doubt"

// StateReplaced is the state of a half-done delivery whose id its source has given to another message. It is no filter.
const StateReplaced = "replaced"
