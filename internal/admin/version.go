package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/release"
	"github.com/interlok-ha/interlok-ha/internal/report"
)

// This file applies the rule of internal/report/version.go to the API and to its two clients.

// stateUnsupported is the State of the error for a path, a parameter or a field that the instance does not know.
const stateUnsupported = "unsupported"

// announceRelease adds the version and the level of this build to the header of a request or a response.
func announceRelease(h http.Header) {
	h.Set(report.VersionHeader, release.Version)
	h.Set(report.LevelHeader, strconv.Itoa(release.Level))
}

// admitProgram announces the release of the instance in the response. It returns an error if the request comes from a
// program that is too old. A client that announces no level, such as curl, is admitted.
func admitProgram(w http.ResponseWriter, r *http.Request) error {
	announceRelease(w.Header())
	if !report.IsTooOld(r.Header.Get(report.LevelHeader)) && !isWorkerBefore040(r) {
		return nil
	}

	// Some programs print only the detail, so that has the remedy too.
	return &Error{Kind: KindRefused, Detail: report.OldProgram(r.Header.Get(report.VersionHeader)).Error()}
}

// isWorkerBefore040 reports whether package flow or the Python package of release 0.2.0 or 0.3.0 requests tasks. All
// later ones send flowapi.TasksHeader. Any other program before 0.13.0 begins with the same requests as one of 0.13.0.
//
// UPGRADE(0.13.0): The programs of that release announce no level, so a missing level is no sign of an earlier one.
func isWorkerBefore040(r *http.Request) bool {
	if r.URL.Path != flowWork || r.Header.Get(flowapi.TasksHeader) != "" {
		return false
	}
	return r.UserAgent() == flowUserAgent || (isFromPythonPackage(r) && r.UserAgent() == "")
}

// greet returns an error if the instance behind client does not answer, or does not work with this program.
func greet(ctx context.Context, greeting *report.Greeting, client *http.Client) error {
	return greeting.Check(func(path string) (report.Response, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://instance"+path, nil)
		if err != nil {
			return report.Response{}, err
		}
		announceRelease(req.Header)

		resp, err := client.Do(req)
		if err != nil {
			return report.Response{}, err
		}
		defer resp.Body.Close()

		body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
		return report.Response{
			Status:  resp.StatusCode,
			Version: resp.Header.Get(report.VersionHeader),
			Level:   resp.Header.Get(report.LevelHeader),
			Body:    body,
		}, err
	})
}

// sendAnnounced sends a request with the release of this program, once the instance has passed the greeting. The status
// needs no greeting, so that an operator can see what an instance that is too old is doing.
func sendAnnounced(greeting *report.Greeting, client *http.Client, req *http.Request) (*http.Response, error) {
	if req.URL.Path != "/v1/status" {
		if err := greet(req.Context(), greeting, client); err != nil {
			return nil, err
		}
	}

	announceRelease(req.Header)
	return client.Do(req)
}

// versionRefusal returns the error for the caller if sendAnnounced has failed because of a version, and otherwise nil.
func versionRefusal(err error) error {
	if refusal, ok := errors.AsType[report.VersionError](err); ok {
		return &Error{Kind: KindRefused, Detail: refusal.Error(), Err: refusal}
	}
	return nil
}

// errorOf returns the error that an instance has sent with this header. If an instance of a lower level does not know
// a part of the request, the error names both versions.
func errorOf(p Problem, h http.Header) *Error {
	level, err := strconv.Atoi(h.Get(report.LevelHeader))
	isUnsupported := p.State == stateUnsupported
	if err != nil {
		isUnsupported = saysUnsupported(p.Detail)
	}

	if !isUnsupported || level >= release.Level {
		return &Error{Kind: p.Kind, Detail: p.Detail, Mend: p.Mend, State: p.State}
	}

	// The original kind could mean that a key or a run does not exist.
	version := cmp.Or(h.Get(report.VersionHeader), release.OldestVersion)
	return &Error{
		Kind: KindRefused,
		Detail: fmt.Sprintf("the instance has interlok-ha %s, which lacks what this program of %s has requested (%s); "+
			"upgrade interlok-ha on every machine, and restart it", version, release.Version, p.Detail),
	}
}

// saysUnsupported reports whether the text of an error is about an unknown path, parameter or field.
//
// UPGRADE(0.13.0): That release does not send stateUnsupported, so only the text distinguishes these errors.
func saysUnsupported(detail string) bool {
	isParameter := strings.HasPrefix(detail, "the parameter ") && strings.Contains(detail, " is not known here")
	isField := strings.HasPrefix(detail, "the body is not the JSON expected here: unknown field")
	return isParameter || isField || strings.HasPrefix(detail, "no such path")
}

// unsupported returns the error for a parameter or a field that the instance does not know.
func unsupported(detail, mend string) error {
	return &Error{Kind: KindUsage, Detail: detail, Mend: mend, State: stateUnsupported}
}

// badBody returns the error for a body that a json.Decoder has rejected.
func badBody(err error) error {
	why := strings.TrimPrefix(err.Error(), "json: ")
	detail := "the body is not the JSON expected here: " + why
	if strings.HasPrefix(why, "unknown field") { // Package json has no type for this error.
		return unsupported(detail, "")
	}
	return usage(detail, "")
}
