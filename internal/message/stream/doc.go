// Package stream connects a program with the instance that started it, over that instance's Unix socket.
//
// Package profiler sends its calls to the ledger on the stream of steps. Start reading at [Calls], and then at
// stream.go.
package stream
