// Package weave inserts calls of package profiler into a program while it is built. It changes neither the program's
// sources nor its go.mod.
//
// Start with [Weave]. It receives the arguments of `go build`, `go test` or `go run`, searches the packages of the main
// module that this command builds, and writes a file for the command's option -overlay. `interlok-ha weave go ...` does
// this and then runs the go command.
//
// A method becomes a step if its first parameters are a context and a message with an id, and its last result is an
// error. In addition, the method has to make its type implement an interface called Workflow, Service or Producer, or
// be called DoService, Produce or OnMessage. Any function becomes a step with the comment
//
//	//profiler:step NAME [workflow|service|producer|consumer|channel] [once|again|fence]
//
// The comment //profiler:skip excludes a function. All inserted code is on the line of a function's opening brace, so
// that stack traces, breakpoints and compiler errors show the lines and columns of the source.
//
// The steps of all packages have to share one profiler. So the overlay also adds package woven to the program's module,
// and the inserted code begins its steps through that package.
//
// Weave cannot report every step: it does not find function values and functions in other modules, and it reports the
// end too early if a function starts work that continues after it has returned. Such code has to call package profiler
// itself. Files that use cgo are not changed.
package weave
