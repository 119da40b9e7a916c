// Package codec turns a value of the cache into a message, a run, a note or a user's entry, and a [record.Record] back
// into a value.
//
// The stored form is older than the record, and the last release has to read it, so it keeps some facts in odd places:
// in the wording of an error (failure.go), in entries that look like effects (entries.go), in the id of an effect
// (parts.go), and in the suffix of a key (keys.go). Only this package knows those conventions.
//
// Decoding has two levels, because a list reads a million values. [Decode] returns the [Envelope], which is cheap, and
// has the kind and the stage. [Envelope.Record] decodes the rest.
package codec
