// Package frameworks tests that the HTTP hooks do not change what the callers of a web framework get. It is a module of
// its own, so that no other depends on the frameworks. Gin takes long to compile, so its cases need a build tag:
//
//	go test -C test/frameworks -tags gin
package frameworks
