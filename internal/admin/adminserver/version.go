package adminserver

import (
	"net/http"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// admitProgram announces the release of the instance in the response. It returns an error if the request comes from a
// program that is too old. A client that announces no level, such as curl, is admitted.
func admitProgram(w http.ResponseWriter, r *http.Request) error {
	admin.AnnounceRelease(w.Header())
	if !stream.IsTooOld(r.Header.Get(stream.LevelHeader)) && !isWorkerBefore040(r) {
		return nil
	}

	// Some programs print only the detail, so that has the remedy too.
	return &admin.Error{Kind: admin.KindRefused, Detail: stream.OldProgram(r.Header.Get(stream.VersionHeader)).Error()}
}

// isWorkerBefore040 reports whether package flow or the Python package of release 0.2.0 or 0.3.0 requests tasks. All
// later ones send flowapi.TasksHeader. Any other program before 0.13.0 begins with the same requests as one of 0.13.0.
//
// UPGRADE(0.13.0): The programs of that release announce no level, so a missing level is no sign of an earlier one.
func isWorkerBefore040(r *http.Request) bool {
	if r.URL.Path != admin.FlowWork || r.Header.Get(flowapi.TasksHeader) != "" {
		return false
	}
	return r.UserAgent() == admin.FlowUserAgent || (isFromPythonPackage(r) && r.UserAgent() == "")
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
