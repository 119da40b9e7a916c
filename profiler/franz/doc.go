// Package franz consumes and produces the records of Kafka with franz-go. It is a module of its own, so that only its
// users depend on that client.
//
// [Consume] is a whole consumer: it skips what is done, retries in order, and commits the offsets. To produce from its
// handler, call [Produce] or the client's ProduceSync inside a profiler.Effect.
//
// The rest of this comment is for a program that polls by itself. [Workflow] wraps a function that handles a record,
// [Produce] produces records and waits for them, and [NewHook] reports all records that a client produces.
//
// # What an event means here
//
// A record that was polled is a message. Its workflow starts before the handler. It
// ends when the handler has returned and each record that was produced with the
// handler's context is settled: acknowledged by the broker, or failed. So a handler
// may produce without waiting, and the workflow is still not reported as done before
// the brokers have its results. This needs the hook in the client. The workflow is
// Failed if the handler or a record returned an error, and reports the first one. A
// handler that panics or calls runtime.Goexit ends the workflow at once, and the panic
// or Goexit goes on.
//
// Kafka has no acknowledgement for single records, so the workflow does not wait for
// the commit. Commit after the workflow has ended: if records were produced without
// waiting, that is after the client's Flush. After a crash between end and commit, the
// record is delivered again with the same id, and Seen reports it as done.
//
// If the record has passed a fence, the wrapper returns only when its end is replicated, and returns an error if
// mastership ends first. Otherwise a crash just after the commit of the offset would leave the publish in doubt.
//
// An error does not make Kafka deliver a record again, and a commit of any later offset skips it for good. The wrapper
// returns errors even if the handler never does: for a refused fence, and for a duplicate in progress. So use
// kgo.DisableAutoCommit, and after an error either call the wrapper again or close the client without a commit.
//
// The step of a produced record starts when the client accepts the record, before
// anything is sent. It ends just before the record's promise is called. Failed means
// that no broker acknowledged the record. It may have arrived all the same, as the
// client's own documentation explains.
//
// # Ids
//
// A record's id is topic/partition/offset. It is the same at each delivery, but not in a mirrored cluster. A topic
// that was created anew uses the same ids again, so the record's timestamp is stored beside the id, and profiler.Once
// skips a record only if both match. A receiver that accepts each id once cannot see the timestamp, so add it to the
// id that you send there. Workflow accepts another function for the id, which is then compared alone.
//
// # Takeover
//
// Give the client the same kgo.InstanceID on all machines. The new master then replaces the old one in the group at
// once; otherwise the group waits 45 s for the dead member. In warm standby, create the client only after
// profiler.Inherited has returned, or a slave would replace the master. Consume does both.
//
// # Transactions
//
// A kgo.GroupTransactSession can abort after a workflow has ended, which discards the output and delivers the record
// again. profiler.Once would then skip it. So a workflow with Once fails if it has produced in a session, unless its
// handler has also committed that transaction. This check needs Produce or the hook, like every report of a record. It
// does not cover a transaction that the program itself begins around several workflows, so do not use Once there.
// Consume refuses a transactional client, so that a whole transaction runs inside one effect.
//
// # Fence
//
// If its step was made with profiler.Fence, Produce first waits until the plugins have agreed. It
// returns an error, and produces nothing, if a plugin refuses or if the context contains no message: a
// record has no id of its own before it is produced. The records are produced with the context that the
// plugins return, which lasts as long as this instance is certain to be master. A hook cannot refuse a
// record, so NewHook does not accept a fenced step.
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
