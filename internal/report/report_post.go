package report

import (
	"bufio"
	"context"
	"strconv"
	"time"
)

// post sends a batch of events to the instance and reads the answer. After an error the next call
// connects anew.
func (c *client) post(batch []Event) (response reply, err error) {
	if c.conn == nil {
		if err := Greet(context.Background(), c.socket); err != nil {
			return response, err
		}
		if c.conn, err = dial(c.socket); err != nil {
			return response, err
		}
		c.read = bufio.NewReader(c.conn)
	}

	_ = c.conn.SetDeadline(time.Now().Add(answerTimeout)) // the error is ignored, because only a closed file causes one
	if response, err = c.exchange("POST /v1/steps", encode(batch)); err != nil {
		c.conn.Close()
		c.conn = nil
	}
	return response, err
}

// encode returns a batch of events as the JSON body of POST /v1/steps.
func encode(batch []Event) []byte {
	b := []byte{'['}
	for i, e := range batch {
		if i > 0 {
			b = append(b, ',')
		}

		b = Quote(append(b, `{"id":`...), e.ID)
		b = Quote(append(b, `,"kind":`...), e.Kind)
		b = Quote(append(b, `,"step":`...), e.Step)
		b = Quote(append(b, `,"phase":`...), e.Phase)

		if e.Error != "" {
			b = Quote(append(b, `,"error":`...), e.Error)
		}
		if e.Took > 0 {
			b = strconv.AppendInt(append(b, `,"tookUs":`...), e.tookUs(), 10)
		}
		if e.Instance != "" {
			b = Quote(append(b, `,"instance":`...), e.Instance)
		}
		if e.Payload != "" {
			b = Quote(append(b, `,"payloadEncoding":"base64","payload":`...), e.Payload)
		}

		if e.Once {
			b = append(b, `,"once":true`...)
		}
		if e.Alone {
			b = append(b, `,"alone":true`...)
		}
		if e.fence {
			b = append(b, `,"fence":true`...)
		}
		if e.Repeats {
			b = append(b, `,"repeats":true`...)
		}

		if e.hasParcel() {
			b = Quote(append(b, `,"parcel":`...), e.Stamp)
		} else if e.Stamp != "" {
			b = Quote(append(b, `,"stamp":`...), e.Stamp)
		}

		if e.Commit {
			b = append(b, `,"commit":true`...)
		}
		b = append(b, '}')
	}
	return append(b, ']')
}
