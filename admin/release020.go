package admin

// unknownField begins the answer of release 0.2.0 to a request with a later field.
const unknownField = "the body is not the JSON expected here: unknown field"
