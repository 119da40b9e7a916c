package delivery

// StateRepeated is the filter of a list that selects the messages with repeated steps. It is no state of its own.
const StateRepeated = "repeated"
