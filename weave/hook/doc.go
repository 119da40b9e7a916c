// Package hook reports when the processing steps of a program start and end. `interlok-ha weave` inserts the
// calls to this package at build time. It may also copy the package into the program, so the copied files
// import only a small part of the standard library. A program that is built with DataDog's Orchestrion
// imports the package instead of a copy.
//
// To report steps by hand, use package profiler. A program can do both, and steps of both kinds can belong to
// one message. If an instrumented function runs with a context from [Context], its step is reported to the
// program's own profiler.
//
// All other steps are reported to the instance of interlok-ha that started the program, on the socket that
// INTERLOK_HA_SOCKET names. Without that variable, and on Windows, a hook does nothing.
//
// Events are queued, and sent in order in the background. While the queue is full, new steps are not
// reported, but a step whose start was queued still reports its end. Only a fenced step (see [New]) blocks:
// it does not run without the instance's permission.
//
// Hooks do not recover a panic, so they report only the word "panic" and not its value. If the program calls
// os.Exit or is killed, the queued events are lost. The queue holds at most the last 2 ms of events, unless
// the instance reads too slowly.
package hook
