package ledger

// Modes lets the tests outside the package try each call that a stream accepts.
var Modes = modes
