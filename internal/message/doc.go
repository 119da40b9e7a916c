// Package message has no code. The packages below it know what a message is, how it is stored, and when it may run.
//
// A message is one piece of work with an id, in one workflow. The master keeps one record for each in FAILOVER_CACHE,
// so that its successor knows what is done. Read the packages in this order:
//
//	record    says what is known about a message. It has no bytes, no lock and no store.
//	codec     turns a value of the cache into a record, and back. Only it knows the stored conventions.
//	delivery  has what the profiler, its adapters and the ledger share about a delivered message.
//	call      has one type for each thing that a program can ask, and its line on the stream.
//	ledger    decides whether a message or an effect may run, and makes each change of a record.
//	stream    carries a program's calls to the ledger of its instance.
//	archive   remembers a hash of each id whose record the cache has evicted.
//	notices   keeps what programs report only for the status, such as a broker that they cannot read.
//	meter     has what the ledger and the engine of workflows report to the profile.
//
// Three more packages serve effects and the steps of durable workflows alike. storedjson turns a result into JSON that
// reads back the same, describe gives values and errors a text, and failure has the kinds of errors that are stored.
//
// Package mirror connects the ledger with the cache, and has the public view of a message.
//
// # The record
//
// Its kind says what it is. A delivery skips its completed effects in later attempts. A reported message only lists
// its producers, and a parcel is something that one of those has published under an id of its own. The cache's other
// values are the runs of durable workflows, notes, and the user's entries.
//
// Its stage says what the next delivery does, such as running the handler or skipping it. One table, in
// record/stage.go, has all transitions. Its failure has a reason, on which rules and advice depend, and an error, which
// is only for people.
//
// A delivery has three lists. An effect is a call to the outside, with its idempotency key and its result. An undo is
// the handler's decision to compensate for an effect. A checkpoint is the progress of one call of profiler.Each.
//
// # The life of a delivery
//
//  1. The program begins the message. The ledger reserves its id, and answers with the results of earlier attempts.
//  2. The program begins an effect. The ledger stores that, and answers once it is committed, so that a successor
//     knows of each effect that may have happened.
//  3. The program ends the effect. Its result shares the commit of whatever follows.
//  4. The program ends the message. The ledger moves it to its next stage, and answers once that is committed.
//
// If the message then needs an operator, the ledger lists it in its index, under a concern (record/concern.go).
//
// # Adding a stored fact
//
// Add a field to record.Journal, and a flag for it to codec/journal.go. The last release skips a flag that it does not
// know, and the bytes after its own. To show the fact in `messages show`, add it to admin.MessageDetail, fill it in
// instance/internal/messages/deliveries.go, and print it in cmd/interlok-ha/internal/inspect/messages_show.go. The
// tables of formats in docs/dev/PROTOCOL.md list each stored field.
package message
