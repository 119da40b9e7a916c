package delivery

// StateRepeated is the filter of a list that selects the messages with repeated steps. It is no state of its own.
const StateRepeated = "repeated"

// StateUnfinished is the filter that selects the deliveries with an undo that still has to run, and those that the
// status reports as stuck, half done or refused.
const StateUnfinished = "unfinished"

// StateInDoubt is the filter that selects the deliveries which have not succeeded, and have an effect that may have
// happened.
const StateInDoubt = "in-doubt"

// StateReplaced is the state of a half-done delivery whose id its source has given to another message. It is no filter.
const StateReplaced = "replaced"
