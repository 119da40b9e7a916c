// Package hooks measures what one step costs, start and end together, with our
// hooks and with what else people use to see their steps: zerolog, slog,
// Prometheus, OpenTelemetry. All run side by side in one process, so that they
// share the machine's mood.
//
//	go test -v -measure
//
// What is measured is the CPU time of the whole process, with all that works
// in the background. Not measured: disks and networks. All that is written is
// thrown away.
//
// TestMessages measures whole messages in a cluster of three, beside a row for each message in PostgreSQL with a
// synchronous standby. It needs PostgreSQL's programs, and a disk under TMPDIR. With -sustain=10m, TestSustained keeps
// up the full rate for that long. With -archive=10m, TestRemember does so with profiler.Remember.
//
// With -rows=1000000, TestRows checks that the cost of a part of profiler.Each does not grow with their number. With
// -release=DIR, TestRelease compares the rate of Deliver with that of the source in DIR.
//
// With -profile=DIR, TestMessages writes CPU profiles of the handler's process.
//
// TestNetwork puts a round trip of 1 ms between the copies. It needs root, ping, and netem or wirefilter.
package hooks
