package adminserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// UPGRADE(0.13.0): This file serves the Go programs of that release, which send reports on the stream.

// A report has these fields, which tabs separate. PROTOCOL.md §12 describes them.
//
//	TAG FLAGS "kind" "phase" "id" "step" "instance" "error" "stamp" PAYLOAD-IN-BASE64
const lineFields = 10

// phaseRunning is the phase of a report that records nothing, and only waits for a commit.
const phaseRunning = "running"

// busyPause is how long a report waits before it is tried again, where a request would be answered with 429.
const busyPause = 2 * time.Millisecond

// reportRecorder is a [Steps] that separates recording a step from the wait for its commit.
type reportRecorder interface {
	// Record records a step without waiting. If wait is not nil, the caller has to call it, and a is final only
	// afterwards. isAwaited says that the program goes on only after the answer.
	Record(st *admin.Step, isAwaited bool, a *admin.StepsAnswer) (wait func(context.Context) error, _ error)
	// AllowRepeat lets the workflows of these messages begin again, even with [admin.Step].Once.
	AllowRepeat(ids ...string)
}

// reportLine is a step that was received as a line of the stream.
type reportLine struct {
	admin.Step
	tag     uint64
	awaited bool // whether the program waits for the answer
}

// handleReport records the step in a line. It answers at once, unless the answer has to wait for a commit.
func (s *stepStream) handleReport(line []byte) {
	st, err := parseLine(line)
	if err != nil {
		s.answer(st.tag, 0, err)
		return
	}

	var a admin.StepsAnswer
	wait, err := s.record(&st, &a)
	for admin.KindOf(err) == admin.KindBusy && s.ctx.Err() == nil {
		s.flush()
		time.Sleep(busyPause)
		wait, err = s.record(&st, &a)
	}

	switch {
	case admin.KindOf(err) == admin.KindBusy: // The stream ends, and the program sends each unanswered report again.
	case wait == nil:
		s.answerReport(&st, &a, err)
	default:
		finish := func() { s.answerReport(&st, &a, s.awaitCommit(wait)) }
		s.handOver(streamItem{size: len(line) + stepOverhead, finish: finish})
	}
}

// record passes a step to [reportRecorder.Record], and turns a panic into an error.
func (s *stepStream) record(st *reportLine, a *admin.StepsAnswer) (wait func(context.Context) error, err error) {
	defer func() {
		if v := recover(); v != nil {
			s.api.Log.Error().Interface("panic", v).Str("path", "/v1/steps").Msg("admin request failed")
			err = errors.New("an internal error of interlok-ha; its log has the details")
		}
	}()

	recorder, ok := s.api.Steps.(reportRecorder)
	if !ok {
		return nil, admin.Usage("this instance accepts no reports on the stream", "send them as requests")
	}
	return recorder.Record(&st.Step, st.awaited, a)
}

// awaitCommit calls the function that [reportRecorder.Record] has returned.
func (s *stepStream) awaitCommit(wait func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(s.ctx, putTimeout)
	defer cancel()

	err := wait(ctx)
	if errors.Is(err, context.Canceled) && s.ctx.Err() != nil {
		return &admin.Error{Kind: admin.KindUnavailable, Detail: "the instance is stopping", Err: err}
	}
	return err
}

// answerReport queues the answer to a report.
func (s *stepStream) answerReport(st *reportLine, a *admin.StepsAnswer, err error) {
	var forMs int64
	if a.Fence != nil {
		forMs = a.Fence.ForMs
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.answers.add(st.tag, forMs, err)

	beginsWorkflow := st.Kind == admin.StepWorkflow && st.Phase == admin.StepStarted
	if err == nil && st.awaited && beginsWorkflow {
		s.answers.begun = append(s.answers.begun, st.ID)
	}
}

// parseLine decodes and validates a step. After an error the tag is set if it could be read.
func parseLine(line []byte) (st reportLine, err error) {
	st.tag = tagOf(line)
	if st.tag == 0 || bytes.Count(line, []byte{'\t'}) != lineFields-1 || !utf8.Valid(line) {
		return st, admin.Usage("the line is not a step",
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
			return st, admin.Usage(fmt.Sprintf("the flag t is followed by %.64q", took),
				"end the flags with t and a number")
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
			return st, admin.Usage(fmt.Sprintf("the flag %q is unknown", flag), "known are: w, f, a, o, r, c, t")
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
		st.PayloadEncoding = admin.InBase64
	}
	return st, checkStep(&st.Step)
}

func unquote(field []byte) (string, error) {
	text, ok := stream.Unquote(field)
	if !ok {
		return "", admin.Usage(fmt.Sprintf("the field %.64q is no JSON string", string(field)), "")
	}
	return text, nil
}
