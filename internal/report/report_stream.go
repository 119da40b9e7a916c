package report

import "strconv"

// flush is a call of Flush, which waits for the answers to the events before it.
type flush struct {
	sentEvent
	tag            int64
	missingAnswers int
}

// add queues an event of r as a line. The marker of Flush is not sent, but answered after the events before it. The
// caller holds mu.
func (s *stream) add(r *Reporter, e Event) {
	s.tag++
	switch {
	case e.Phase != "":
		r.streamed++
		s.open[s.tag] = &sentEvent{e, r}
		s.lines = e.appendLine(s.lines, s.tag)
		if e.answer != nil {
			s.awaited++
		}
	case len(s.open) > 0:
		s.flushes = append(s.flushes, flush{sentEvent{e, r}, s.tag, len(s.open)})
	default:
		e.answer <- verdict{}
	}

	s.send(e.answer != nil, e.answer != nil && s.hasLoneCaller())
}

// appendLine appends the event as a line of the stream. Each of the letters "wfaorc" stands for the flag at the same
// position in the list below.
func (e *Event) appendLine(b []byte, tag int64) []byte {
	b = append(strconv.AppendInt(b, tag, 10), '\t')

	for i, set := range [...]bool{e.answer != nil, e.fence, e.Alone, e.Once, e.Repeats, e.Commit} {
		if set {
			b = append(b, "wfaorc"[i])
		}
	}

	if e.Took > 0 {
		b = strconv.AppendInt(append(b, 't'), e.tookUs(), 10)
	}

	for _, text := range [...]string{e.Kind, e.Phase, e.ID, e.Step, e.Instance, e.Error, e.Stamp} {
		b = Quote(append(b, '\t'), text)
	}
	return append(append(append(b, '\t'), e.Payload...), '\n')
}

// advanceFlushes ends the calls of Flush for which only the answer with this tag was missing. The caller holds mu.
func (s *stream) advanceFlushes(tag int64) {
	waiting := s.flushes[:0]
	for _, f := range s.flushes {
		if tag < f.tag {
			f.missingAnswers--
		}
		if f.missingAnswers > 0 {
			waiting = append(waiting, f)
		} else {
			f.answer <- verdict{}
		}
	}
	s.flushes = waiting
}
