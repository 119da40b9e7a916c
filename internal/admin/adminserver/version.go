package adminserver

import (
	"net/http"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// admitProgram announces the release of the instance in the response. It returns an error if the request comes from a
// program that is too old. A client that announces no level, such as curl, is admitted.
func admitProgram(w http.ResponseWriter, r *http.Request) error {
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

	isOfPython := isFromPythonPackage(r) && strings.HasPrefix(r.URL.Path, "/v1/flow/")
	opensStream := strings.HasPrefix(r.Header.Get("Upgrade"), "interlok-ha-steps/")
	return isOfPython || opensStream
}

// unsupported returns the error for a parameter or a field that the instance does not know.
func unsupported(detail, mend string) error {
	return &admin.Error{Kind: admin.KindUsage, Detail: detail, Mend: mend, State: admin.StateUnsupported}
}

// badBody returns the error for a body that a json.Decoder has rejected.
func badBody(err error) error {
	why := strings.TrimPrefix(err.Error(), "json: ")
	detail := "the body is not the JSON expected here: " + why
	if strings.HasPrefix(why, "unknown field") { // Package json has no type for this error.
		return unsupported(detail, "")
	}
	return admin.Usage(detail, "")
}
