// Package report connects a program with the instance that started it, over that instance's Unix socket.
//
// Deliver sends its calls to the ledger on the stream of steps. Start reading at [Calls], and then at stream.go.
//
// The files report_*.go are frozen. They serve only the hooks that report steps, which are the calls that package weave
// inserts, and the plugin failover of package profiler. There, [Tracker] decides what is reported, and [Reporter] sends
// it, on the same stream or by HTTP.
//
// Package weave copies this package into programs, so it imports only package release and a small part of the
// standard library.
package report
