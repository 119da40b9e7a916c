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

// isFromLibrary reports whether a request without a level has the headers of package flow, package profiler or the
// Python package. It serves only to refuse such a library with a remedy, while curl and scripts are admitted.
func isFromLibrary(r *http.Request) bool {
	if agent := r.UserAgent(); agent != "" {
		return agent == "interlok-ha-flow"
	}

	isOfPython := r.Proto == "HTTP/1.0" && r.Host == "instance" && strings.HasPrefix(r.URL.Path, admin.FlowPrefix)
	opensStream := strings.HasPrefix(r.Header.Get("Upgrade"), "interlok-ha-steps/")
	return isOfPython || opensStream
}
