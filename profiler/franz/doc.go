// Package franz consumes and produces the records of Kafka with franz-go. It is a module of its own, so that only its
// users depend on that client.
//
// [Consume] is a whole consumer: it skips what is done, retries in order, and commits the offsets. To produce from its
// handler, call [Produce] or the client's ProduceSync inside a profiler.Effect. The client's own Produce does not wait
// for the broker, so it needs [NewHook], or an unsent record is dropped when the context of the effect ends.
//
// [Produce] produces records as one step and waits for them. [NewHook] reports all records that a client produces.
//
// # Produced records
//
// The step of a produced record starts when the client accepts the record, before
// anything is sent. It ends just before the record's promise is called. Failed means
// that no broker acknowledged the record. It may have arrived all the same, as the
// client's own documentation explains.
//
// # Ids
//
// A record's id is topic/partition/offset. It is the same at each delivery, but not in a mirrored cluster. A topic
// that was created anew uses the same ids again, so the record's timestamp is stored beside the id, and Consume
// skips a record only if both match. A receiver that accepts each id once cannot see the timestamp, so add it to the
// id that you send there. An id from [Options] is compared alone.
//
// # Transactions
//
// Consume refuses a transactional client, so that a whole transaction runs inside one effect.
//
// # Fence
//
// Inside a workflow, a producer begins only when its start is committed. If its step was made with profiler.Fence,
// Produce also limits the records to the time for which this instance is certain to be master. It then returns an
// error, and produces nothing, if the context contains no message: a record has no id of its own before it is produced.
//
// Produce flushes the client, so that a fenced record does not linger. If the fence's context ends before
// the broker has answered, Produce aborts the records and returns the context's error; they may have
// arrived, but the client does not send them again. This needs no option of the client. While a later fence
// in the same client still holds, the abort waits for its end. If only the caller cancels, Produce waits for
// the answer until the context's deadline.
//
// A record can still reach the broker after its fence has ended in these cases:
//
//   - It was already written to the connection. The kernel delivers it when the network is back.
//   - The client also contains records without a fence that wait for a broker. A client can only abort all
//     of its records together, so Produce aborts none. A separate client for fenced records avoids this.
//   - The client has a kgo.TransactionalID or kgo.ManualFlushing. Produce neither flushes nor aborts such
//     a client. A transaction publishes its records at the commit, so put that into a fenced step.
//
// A record that another goroutine produces at the very moment of an abort can fail with kgo.ErrAborting.
package franz
