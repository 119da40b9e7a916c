package delivery

// StateRepeated is the filter of a list that selects the messages with repeated steps. It is no state of its own.
const StateRepeated = "repeated"

// StateUnfinished is the filter that selects the deliveries with an undo that still has to run, and those that the
// status reports as stuck, half done or refused.
const StateUnfinished = "unfinished"

// StateInDoubt is the filter that selects the deliveries which have not succeeded, and have an effect that may have
// happened.
const StateInDoubt = "in-doubt"

// StateReplaced is the state of a half-done delivery whose source has since used its id for another message, as Kafka
// does with the offsets of a topic that was created anew. Lists show this state, but cannot be filtered by it.
const StateReplaced = "replaced"
