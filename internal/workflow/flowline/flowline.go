// Package flowline has the lines of the stream on which the libraries call the engine of durable workflows. Both the
// instance and the Go library use it. PROTOCOL.md §12.9 describes the stream.
package flowline

import (
	"bytes"
	legacy "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"strconv"
	"time"
)

// Protocol is the value of the header Upgrade in the request that opens a stream.
const Protocol = "interlok-ha-flow/1"

// MaxCall is the greatest size of a call's line, and of the body of a request to a route, in bytes.
const MaxCall = 1 << 20

// MaxQueued is how many bytes may wait to be written on each side, before further lines wait for room.
const MaxQueued = 16 << 20

// FewCalls is the number of open calls up to which a line is unlikely to share its write with another. A program that
// waits for one run has three open calls: one for its tasks, the wait, and a report.
const FewCalls = 4

// Op is the operation of a call. Each but Abandon does the same as the route of that name under /v1/flow.
type Op string

// The operations.
const (
	Start   Op = "start"
	Send    Op = "send"
	Wait    Op = "wait"
	Work    Op = "work"
	Report  Op = "report"
	State   Op = "state"
	List    Op = "list"
	Cancel  Op = "cancel"
	Abandon Op = "abandon" // It ends the context of the open call that has the same tag.
)

// Kind is the kind of an answer.
type Kind string

// A call ends with one answer of the kind OK or Problem. Before that, a call of Work gets its tasks.
const (
	OK      Kind = "ok"
	Problem Kind = "problem"
	Task    Kind = "task"
)

// encoding omits the escapes for HTML, because they would count towards the size limits.
var encoding = json.JoinOptions(legacy.DefaultOptionsV1(), jsontext.EscapeForHTML(false), jsontext.EscapeForJS(false))

// Encode returns the JSON of a call or an answer, which has no line feed.
func Encode(body any) ([]byte, error) { return json.Marshal(body, encoding) }

// decoding turns off the error semantics of package encoding/json, which would need a second pass over the JSON.
var decoding = json.JoinOptions(legacy.DefaultOptionsV1(), legacy.ReportErrorsWithLegacySemantics(false))

// DecodeAnswer decodes the JSON of an answer. It ignores unknown fields, which a later release may send.
func DecodeAnswer(text []byte, answer any) error { return json.Unmarshal(text, answer, decoding) }

// DecodeCall decodes the JSON of a call. An unknown field is an error.
func DecodeCall(text []byte, body any) error {
	return json.Unmarshal(text, body, decoding, json.RejectUnknownMembers(true))
}

// CallHead returns the part of a call's line before its JSON. A timeout of 0 sets no limit.
func CallHead(tag uint64, op Op, timeout time.Duration) []byte {
	b := head(tag, string(op))
	if timeout > 0 {
		b = strconv.AppendInt(b, timeout.Milliseconds(), 10)
	}
	return append(b, '\t')
}

// AnswerHead returns the part of an answer's line before its JSON.
func AnswerHead(tag uint64, kind Kind) []byte { return head(tag, string(kind)) }

// AbandonLine returns the line that abandons a call.
func AbandonLine(tag uint64) []byte { return head(tag, string(Abandon)) }

func head(tag uint64, word string) []byte {
	b := strconv.AppendUint(make([]byte, 0, 48), tag, 10)
	b = append(b, '\t')
	b = append(b, word...)
	return append(b, '\t')
}

// Split returns the tag of a line, its operation or kind, and the rest. The tag is 0 if it cannot be read.
func Split[Word Op | Kind](line []byte) (tag uint64, _ Word, rest []byte) {
	number, rest, _ := bytes.Cut(line, []byte{'\t'})
	word, rest, _ := bytes.Cut(rest, []byte{'\t'})

	tag, err := strconv.ParseUint(string(number), 10, 63)
	if err != nil {
		tag = 0
	}
	return tag, Word(word), rest
}
