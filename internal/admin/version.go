package admin

import (
	"net/http"
	"strconv"

	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// This file applies the rule of internal/message/stream/version.go to the API and to its two clients.

// StateUnsupported is the State of the error for a path, a parameter or a field that the instance does not know.
const StateUnsupported = "unsupported"

// AnnounceRelease adds the version and the level of this build to the header of a request or a response.
func AnnounceRelease(h http.Header) {
	h.Set(stream.VersionHeader, release.Version)
	h.Set(stream.LevelHeader, strconv.Itoa(release.Level))
}
