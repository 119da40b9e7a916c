package httphook

import (
	"bufio"
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"net/textproto"
	"slices"
	"strconv"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

// This file stores a response, and sends it again. The head of a reply is a line with the status, and the headers as
// HTTP/1.1 has them:
//
//	201\r\n
//	Location: /orders/17\r\n
//	\r\n

// replyOf returns the response in rec. It leaves out the headers in outer, because outer middleware sets them anew for
// each request.
func replyOf(rec *recorder, outer http.Header) delivery.Reply {
	header := rec.header
	if !rec.held { // Gin has the status
		header = rec.Header()
	}
	header = maps.Clone(header)
	maps.DeleteFunc(header, func(name string, values []string) bool {
		switch http.CanonicalHeaderKey(name) {
		case "Set-Cookie", "Date", "Content-Length", "Trailer":
			return true
		}
		return slices.Equal(values, outer[name])
	})
	status := rec.outcome()
	reply := delivery.Reply{Head: headOf(status, header), Body: rec.body}
	pastRecorder := !rec.held && rec.gin.Written() && status != http.StatusNoContent
	if len(reply.Body) > delivery.MaxReply-delivery.MaxHead || len(reply.Head) > delivery.MaxHead || pastRecorder {
		reply.Body, reply.Cut = nil, true
	}
	if len(reply.Head) > delivery.MaxHead {
		reply.Head = headOf(status, http.Header{"Location": header["Location"]})
	}
	if len(reply.Head) > delivery.MaxHead {
		reply.Head = headOf(status, nil)
	}
	return reply
}

func headOf(status int, header http.Header) []byte {
	var head bytes.Buffer
	fmt.Fprintf(&head, "%d\r\n", status)
	_ = header.Write(&head) // a Buffer does not fail
	head.WriteString("\r\n")
	return head.Bytes()
}

// replay sends a stored response. A message that is done without one, as release 0.4.0 can leave it, gets 200.
func replay(w http.ResponseWriter, reply delivery.Reply) {
	head := textproto.NewReader(bufio.NewReader(bytes.NewReader(reply.Head)))
	line, _ := head.ReadLine()
	status, err := strconv.Atoi(line)
	if err != nil || status < http.StatusOK || status > 999 {
		status, reply = http.StatusOK, delivery.Reply{Cut: true}
	}
	header, _ := head.ReadMIMEHeader() // an error leaves the headers that precede it
	maps.Copy(w.Header(), header)
	w.Header().Set("Idempotent-Replayed", "true")
	if reply.Cut {
		w.Header().Set("Idempotent-Replayed-Body", "omitted")
		w.Header().Del("Content-Type")
		w.Header().Del("Content-Encoding")
	}
	w.WriteHeader(status)
	_, _ = w.Write(reply.Body) // an error means that the caller has gone away
}
