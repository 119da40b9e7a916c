package call

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// On the stream of steps, a call follows its tag in this form. Tabs separate the parts, and each value is JSON. The
// fields may have any order, and one that is empty, 0 or false is left out.
//
//	effect-end	delivery=7	name="charge"	outcome="completed"	result={"receipt":17}	tookNs=600000
//
// A JSON object would say the same. But package json needs each call on the heap, and is too slow for the one goroutine
// that reads all calls of a program.

// unlimited is the limit of a text that its receiver cuts.
const unlimited = math.MaxInt

// Append appends a call to b, without a tag and without the end of the line.
func Append(b []byte, c Call) []byte {
	l := line{isWriting: true, written: b}
	l.walk(c)
	return l.written
}

// Operation returns the name of a call's operation.
func Operation(c Call) string {
	name, _, _ := bytes.Cut(Append(nil, c), tab)
	return string(name)
}

var tab = []byte{'\t'}

// Parser reads the calls of one stream. Its zero value is ready for use.
type Parser struct {
	calls  map[string]Call // calls has one value for each operation, which is used again for each line.
	line   line
	fields [maxFields][]byte // fields is the room for line.unread.
}

// Parse is the reverse of [Append], and checks the limits of the fields. The call is valid until the next Parse, and
// its texts and bytes are valid for ever.
func (p *Parser) Parse(text []byte) (Call, error) {
	if p.calls == nil {
		p.calls = map[string]Call{}
		for _, c := range everyCall() {
			p.calls[Operation(c)] = c
		}
	}

	operation, text, hasField := bytes.Cut(text, tab)
	c := p.calls[string(operation)]
	if c == nil {
		return nil, fmt.Errorf("the operation %.64q is unknown", operation)
	}

	l := &p.line
	l.unread = p.fields[:0]
	l.err = nil
	for hasField && len(l.unread) < maxFields {
		var field []byte
		field, text, hasField = bytes.Cut(text, tab)
		l.unread = append(l.unread, field)
	}

	l.walk(c)
	switch {
	case len(l.unread) > 0:
		return nil, fmt.Errorf("%s has an unknown or repeated field: %.64q", operation, l.unread[0])
	case l.err != nil:
		return nil, fmt.Errorf("in %s, %w", operation, l.err)
	}
	return c, nil
}

// maxFields is more than any operation has, so a line that reaches it is refused without reading the rest.
const maxFields = 64

// line is a call's line while it is written or read. Each of its methods for a field does whichever of the two applies.
// When it reads, it sets a missing field to the zero value.
type line struct {
	isWriting bool
	written   []byte

	unread  [][]byte // unread has the fields that no method has taken yet, each as NAME=VALUE.
	scratch []byte   // scratch is the buffer in which texts are unquoted.
	err     error    // err describes the first invalid field.
}

func (l *line) operation(name string) {
	if l.isWriting {
		l.written = append(l.written, name...)
	}
}

// begin returns the written line with the beginning of a further field.
func (l *line) begin(name string) []byte {
	return append(append(append(l.written, '\t'), name...), '=')
}

// take removes a field from the unread ones, and returns its value.
func (l *line) take(name string) (value []byte, isGiven bool) {
	for i, field := range l.unread {
		if len(field) > len(name) && field[len(name)] == '=' && string(field[:len(name)]) == name {
			l.unread[i] = l.unread[0]
			l.unread = l.unread[1:]
			return field[len(name)+1:], true
		}
	}
	return nil, false
}

// takeText is like take for a string. The result is valid until the next call.
func (l *line) takeText(name string) []byte {
	value, isGiven := l.take(name)
	if !isGiven {
		return nil
	}

	var err error
	if l.scratch, err = jsontext.AppendUnquote(l.scratch[:0], value); err != nil {
		l.refuse(name, "a JSON string of UTF-8")
	}
	return l.scratch
}

// refuse notes that a field is not what it has to be.
func (l *line) refuse(name, wanted string) {
	if l.err == nil {
		l.err = fmt.Errorf("the field %s must be %s", name, wanted)
	}
}

// writeText writes a string. Bytes that are not valid UTF-8 become U+FFFD.
func (l *line) writeText(name, text string) {
	if text != "" {
		l.written, _ = jsontext.AppendQuote(l.begin(name), text) // The error only reports such a replacement.
	}
}

// text is for a string of at most limit bytes.
func (l *line) text(name string, v *string, limit int) {
	if l.isWriting {
		l.writeText(name, *v)
		return
	}

	// The next call of an operation mostly repeats its names, which then need no allocation.
	if text := l.takeText(name); string(text) != *v {
		*v = string(text)
	}
	if len(*v) > limit {
		l.refuse(name, fmt.Sprintf("at most %d bytes long", limit))
	}
}

// required is like text for a string that must not be empty.
func (l *line) required(name string, v *string, limit int) {
	l.text(name, v, limit)
	if !l.isWriting && *v == "" {
		l.refuse(name, "given")
	}
}

// oneOf is for a string with a fixed set of values.
func oneOf[T ~string](l *line, name string, v *T, values ...T) {
	if l.isWriting {
		l.writeText(name, string(*v))
		return
	}

	text := l.takeText(name)
	for _, value := range values {
		if string(value) == string(text) {
			*v = value
			return
		}
	}
	l.refuse(name, fmt.Sprintf("one of %q", slices.Clone(values))) // Without the copy, values would always escape.
}

// reason is for a reason that a program can declare.
func (l *line) reason(name string, v *record.Reason) {
	text := reasonNames[slices.Index(reasons, *v)]
	oneOf(l, name, &text, reasonNames...)
	if !l.isWriting {
		*v = reasons[slices.Index(reasonNames, text)]
	}
}

// number is for a whole number. A negative one is left out like 0.
func number[T int | uint32 | uint64 | time.Duration](l *line, name string, v *T) {
	if l.isWriting {
		if *v > 0 {
			l.written = strconv.AppendUint(l.begin(name), uint64(*v), 10)
		}
		return
	}

	*v = 0
	if value, isGiven := l.take(name); isGiven {
		n, err := strconv.ParseUint(string(value), 10, 64)
		*v = T(n)
		if err != nil || *v < 0 || uint64(*v) != n {
			l.refuse(name, "a whole number from 0 that is not too large")
		}
	}
}

func (l *line) flag(name string, v *bool) {
	if l.isWriting {
		if *v {
			l.written = append(l.begin(name), "true"...)
		}
		return
	}

	value, isGiven := l.take(name)
	*v = string(value) == "true"
	if isGiven && !*v && string(value) != "false" {
		l.refuse(name, "true or false")
	}
}

// bytes is for any bytes, which are a string in base64.
func (l *line) bytes(name string, v *[]byte) {
	if l.isWriting {
		if len(*v) > 0 {
			l.written = append(base64.StdEncoding.AppendEncode(append(l.begin(name), '"'), *v), '"')
		}
		return
	}

	*v = nil
	if value, isGiven := l.take(name); isGiven {
		var err error
		if *v, err = base64.StdEncoding.AppendDecode(nil, bytes.Trim(value, `"`)); err != nil {
			l.refuse(name, "a string in base64")
		}
	}
}

// json is for any JSON value.
func (l *line) json(name string, v *json.RawMessage) {
	if l.isWriting {
		l.writeJSON(name, *v)
		return
	}

	value, isGiven := l.take(name)
	*v = bytes.Clone(value)
	if isGiven && !json.Valid(value) {
		l.refuse(name, "JSON")
	}
}

// writeJSON writes a JSON value. That can have tabs and line feeds only between its tokens, where a space does as well.
func (l *line) writeJSON(name string, value []byte) {
	if len(value) == 0 {
		return
	}

	l.written = append(l.begin(name), value...)
	if bytes.IndexByte(value, '\t') < 0 && bytes.IndexByte(value, '\n') < 0 {
		return
	}

	for i := len(l.written) - len(value); i < len(l.written); i++ {
		if l.written[i] == '\t' || l.written[i] == '\n' {
			l.written[i] = ' '
		}
	}
}
