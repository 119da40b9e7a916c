package admin

// unknownField is the beginning of the error with which release 0.2.0 rejects a field that was added later.
const unknownField = "the body is not the JSON expected here: unknown field"
