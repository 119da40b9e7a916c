package delivery

// StateRepeated is the filter of a list that selects the messages with repeated steps. It is no state of its own.
const StateRepeated = "repeated"

// StateUnfinished is the filter that selects the deliveries which owe an undo, or which the status reports.
const StateUnfinished = "unfinished"
