package stream

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/release"
)

// This file has the rule by which an instance and a program decide whether they work together, for all clients in Go.
// Each side announces its release in two headers. An instance refuses a program that is older than release.OldestLevel,
// and a library refuses an instance that is older than itself. PROTOCOL.md §12.1 describes it.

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
	return VersionError("the program has interlok-ha " + orBeforeOldest(version) + ", but the instance has " +
		release.Version + " and works only with " + release.OldestVersion + " or later; " +
		"upgrade the program's library, jar or command line")
}

// oldInstance returns the error with which a program refuses an instance. version is empty if it is not known.
func oldInstance(version string) error {
	return VersionError("the instance has interlok-ha " + orBeforeOldest(version) + ", which is too old for this " +
		"program; upgrade the instances first, and then the programs")
}

func orBeforeOldest(version string) string { return cmp.Or(version, "before "+release.OldestVersion) }

// IsBelow reports whether the value of a [LevelHeader] is a lower level than the given one.
func IsBelow(header string, level int) bool {
	n, err := strconv.Atoi(header)
	return err == nil && n < level
}

// Response is an instance's answer to a GET request.
type Response struct {
	Status         int
	Version, Level string // These are the values of the two headers.
	Body           []byte
}

// Greeting applies the rule to one instance. It is safe for concurrent use.
type Greeting struct {
	// OfCommandLine accepts an instance of the last release too, because an operator has to drain and inspect it after
	// the package has replaced the command.
	OfCommandLine bool

	isAccepted atomic.Bool
}

// Check returns a [VersionError] if this program and the instance do not work together, or else any error of get, which
// sends a GET request with the two headers. Once the instance is accepted, Check sends nothing.
func (g *Greeting) Check(get func(path string) (Response, error)) error {
	if g.isAccepted.Load() {
		return nil
	}

	needed := release.Level
	if g.OfCommandLine {
		needed = release.OldestLevel
	}

	answer, err := get(GreetingPath)
	switch {
	case err != nil:
		return err
	case answer.Status == 409:
		return VersionError(parseResult(answer.Body).Detail)
	case IsBelow(answer.Level, needed):
		return oldInstance(answer.Version)
	case answer.Level == "" && bytes.Contains(answer.Body, []byte(`"openapi"`)):
		return oldInstance("")
	case answer.Level == "": // An instance that is stopping sends an empty answer.
		return nil
	}

	g.isAccepted.Store(true)
	return nil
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
