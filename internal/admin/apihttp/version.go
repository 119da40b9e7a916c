package apihttp

import (
	"net/http"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// AdmitProgram announces the release of the instance in the response. It returns an error if the request comes from a
// program that is too old. A client that announces no level, such as curl, is admitted.
func AdmitProgram(w http.ResponseWriter, r *http.Request) error {
	admin.AnnounceRelease(w.Header())
	level := r.Header.Get(stream.LevelHeader)
	isTooOld := stream.IsBelow(level, release.OldestLevel) || (level == "" && isFromLibrary(r))
	if !isTooOld {
		return nil
	}

	// Some programs print only the detail, so that has the remedy too.
	return &admin.Error{Kind: admin.KindRefused, Detail: stream.OldProgram(r.Header.Get(stream.VersionHeader)).Error()}
}

// isFromLibrary reports whether a request has the headers of package flow, package profiler or the Python package. Such
// a library is too old if it announces no level.
func isFromLibrary(r *http.Request) bool {
	if agent := r.UserAgent(); agent != "" {
		return agent == admin.FlowUserAgent
	}

	isOfPython := IsFromPythonPackage(r) && strings.HasPrefix(r.URL.Path, "/v1/flow/")
	opensStream := strings.HasPrefix(r.Header.Get("Upgrade"), "interlok-ha-steps/")
	return isOfPython || opensStream
}

// IsFromPythonPackage reports whether a request has the protocol and the host that the Python package uses.
func IsFromPythonPackage(r *http.Request) bool { return r.Proto == "HTTP/1.0" && r.Host == "instance" }
