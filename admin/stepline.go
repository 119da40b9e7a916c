package admin

import (
	"bytes"
	"fmt"
	"strconv"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/internal/report"
)

// A line of the stream of steps has these fields, which tabs separate. PROTOCOL.md §12 describes them.
//
//	TAG FLAGS "kind" "phase" "id" "step" "instance" "error" "stamp" PAYLOAD-IN-BASE64
const lineFields = 10

// streamItem is a step that was received as a line of the stream, or a batch of requests about deliveries.
type streamItem struct {
	Step
	tag     uint64
	awaited bool // whether the program waits for the answer
	size    int  // how much it counts toward maxStreamBacklog

	// group is set if an earlier, fenced start of the same producer also stores the id that this step publishes under.
	group *parcelGroup

	calls []ledger.Pending // calls that wait for a commit; if there are any, Step is not set
}

// tagOf returns the tag that a line begins with, or 0.
func tagOf(line []byte) uint64 {
	number, _, _ := bytes.Cut(line, []byte{'\t'})
	tag, err := strconv.ParseUint(string(number), 10, 63)
	if err != nil {
		return 0
	}
	return tag
}

// parseLine decodes and validates a step. After an error the tag is set if it could be read.
func parseLine(line []byte) (st streamItem, err error) {
	st.tag = tagOf(line)
	st.size = len(line) + stepOverhead
	if st.tag == 0 || bytes.Count(line, []byte{'\t'}) != lineFields-1 || !utf8.Valid(line) {
		return st, usage("the line is not a step",
			fmt.Sprintf("send %d fields in UTF-8 with tabs between them, and begin with a positive tag", lineFields))
	}

	next := func() (field []byte) {
		field, line, _ = bytes.Cut(line, []byte{'\t'})
		return field
	}

	next() // the tag
	flags, took, timed := bytes.Cut(next(), []byte{'t'})
	if timed {
		us, err := strconv.ParseUint(string(took), 10, 63)
		if err != nil {
			return st, usage(fmt.Sprintf("the flag t is followed by %.64q", took), "end the flags with t and a number")
		}
		st.TookUs = new(int64(us))
	}

	for _, flag := range flags {
		switch flag {
		case 'w':
			st.awaited = true
		case 'f':
			st.Fence = true
		case 'a':
			st.Alone = true
		case 'o':
			st.Once = true
		case 'r':
			st.Repeats = true
		case 'c':
			st.Commit = true
		default:
			return st, usage(fmt.Sprintf("the flag %q is unknown", flag), "known are: w, f, a, o, r, c, t")
		}
	}

	var texts [7]string
	for i := range texts {
		if texts[i], err = unquote(next()); err != nil {
			return st, err
		}
	}

	st.Kind = texts[0]
	st.Phase = texts[1]
	st.ID = texts[2]
	st.Step.Step = texts[3]
	st.Instance = texts[4]
	st.Error = texts[5]
	st.Stamp = texts[6]

	if len(line) > 0 {
		st.Payload = string(line)
		st.PayloadEncoding = inBase64
	}
	return st, st.check()
}

func unquote(field []byte) (string, error) {
	text, ok := report.Unquote(field)
	if !ok {
		return "", usage(fmt.Sprintf("the field %.64q is no JSON string", string(field)), "")
	}
	return text, nil
}
