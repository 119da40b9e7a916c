// Package frameworks tests that httphook.Middleware does not change what the callers of a web framework get. It is a
// module of its own, so that no other depends on the frameworks. Gin and Fiber take long to compile, so they need build
// tags:
//
//	go test -C test/frameworks -tags gin,fiber
package frameworks
