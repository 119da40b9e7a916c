package stream

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/release"
)

// This file has the rule by which an instance and a program decide whether they work together, for all clients in Go.
// Each side announces its release in two headers, and refuses the other if that is older than release.OldestLevel.
// PROTOCOL.md §12.1 describes it.

// These headers announce the release of a program in a request, and that of an instance in a response.
const (
	VersionHeader = "Interlok-Ha-Version"
	LevelHeader   = "Interlok-Ha-Level"
)

// Announcement has the two headers with the values of this build, as lines of HTTP.
var Announcement = VersionHeader + ": " + release.Version + "\r\n" +
	LevelHeader + ": " + strconv.Itoa(release.Level) + "\r\n"

// GreetingPath is the path that a program requests before any other, to learn the release of the instance. Every
// release serves it to every user, and the request changes nothing.
const GreetingPath = "/v1/openapi.json"

// VersionError says that an instance or a program is too old for the other. Its text includes the remedy.
type VersionError string

func (e VersionError) Error() string { return string(e) }

// OldProgram returns the error with which an instance refuses a program. version is empty if it is not known.
func OldProgram(version string) error {
	return tooOld("the program", version, "the instance", "upgrade the program's library, jar or command line")
}

// oldInstance returns the error with which a program refuses an instance. version is empty if it is not known.
func oldInstance(version string) error {
	return tooOld("the instance", version, "this program", "upgrade interlok-ha on every machine, and restart it")
}

func tooOld(older, version, newer, remedy string) error {
	return VersionError(older + " has interlok-ha " + cmp.Or(version, "before "+release.OldestVersion) +
		", but " + newer + " has " + release.Version + " and works only with " + release.OldestVersion + " or later; " +
		remedy)
}

// IsTooOld reports whether the value of a [LevelHeader] is a level with which this build does not work.
func IsTooOld(level string) bool {
	n, err := strconv.Atoi(level)
	return err == nil && n < release.OldestLevel
}

// Response is an instance's answer to a GET request.
type Response struct {
	Status         int
	Version, Level string // These are the values of the two headers.
	Body           []byte
}

// Greeting applies the rule to one instance. It is safe for concurrent use.
type Greeting struct{ isAccepted atomic.Bool }

// Check returns a [VersionError] if this program and the instance do not work together, or else any error of get, which
// sends a GET request with the two headers. Once the instance is accepted, Check sends nothing.
func (g *Greeting) Check(get func(path string) (Response, error)) error {
	if g.isAccepted.Load() {
		return nil
	}

	answer, err := get(GreetingPath)
	switch {
	case err != nil:
		return err
	case answer.Status == 409:
		return VersionError(parseResult(answer.Body).Detail)
	case IsTooOld(answer.Level):
		return oldInstance(answer.Version)
	case answer.Level == "":
		return g.checkUnannounced(answer.Body, get)
	}

	g.isAccepted.Store(true)
	return nil
}

// checkUnannounced applies the rule to an instance that has answered with this document, and without a level.
//
// UPGRADE(0.13.0): That release announces no level, and inside package ha its status has no version. Its OpenAPI
// document distinguishes it from all earlier ones, because it has added the parameter serviceWaitMs.
func (g *Greeting) checkUnannounced(document []byte, get func(path string) (Response, error)) error {
	if !bytes.Contains(document, []byte(`"openapi"`)) { // An instance that is stopping sends an empty answer.
		return nil
	}
	if bytes.Contains(document, []byte(`"serviceWaitMs"`)) {
		g.isAccepted.Store(true)
		return nil
	}

	// After an error, the message lacks only the number of the version.
	var status struct{ Instance struct{ Version string } }
	answer, _ := get("/v1/status")
	_ = json.Unmarshal(answer.Body, &status)
	return oldInstance(status.Instance.Version)
}

// greetings has a *Greeting for each socket.
var greetings sync.Map

// Greet applies the rule to the instance at a socket; see [Greeting.Check].
func Greet(ctx context.Context, socket string) error {
	greeting, _ := greetings.LoadOrStore(socket, new(Greeting))
	return greeting.(*Greeting).Check(func(path string) (Response, error) {
		conn, err := dial(socket)
		if err != nil {
			return Response{}, err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()

		_ = conn.SetDeadline(time.Now().Add(answerTimeout)) // only a closed file causes an error
		c := client{conn: conn, read: bufio.NewReader(conn)}
		answer, err := c.get(path)
		if err != nil {
			return Response{}, cmp.Or(ctx.Err(), err)
		}
		return answer.Response, nil
	})
}
