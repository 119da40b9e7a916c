package apihttp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// OpensStream reports whether a request asks for an upgrade to the protocol, and may have it. TCP gets no stream,
// because there each request has to send the token, which may have been withdrawn since the last request.
func OpensStream(r *http.Request, protocol string) bool {
	_, isLocal := r.Context().Value(http.LocalAddrContextKey).(*net.UnixAddr)
	return isLocal && r.Header.Get("Upgrade") == protocol
}

// Upgrade takes over the connection of a request that [OpensStream] has accepted, and answers with the status 101. It
// fails only if the connection still belongs to the server.
//
// The caller closes conn, which has no deadline. It reads from in, which begins with the bytes that the program has
// sent together with its request.
func Upgrade(ctx context.Context, w http.ResponseWriter, protocol string) (conn net.Conn, in io.Reader, _ error) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, nil, admin.Usage("this connection cannot be upgraded", "")
	}
	early, _ := buffered.Peek(buffered.Reader.Buffered()) // Those bytes are there.

	// Only a closed connection refuses a deadline, and then the first read fails too.
	_ = conn.SetWriteDeadline(time.Now().Add(WriteTimeout))
	stop := context.AfterFunc(ctx, func() { _ = conn.SetWriteDeadline(time.Now()) })
	_, err = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+
		protocol+"\r\n"+stream.Announcement+"\r\n")
	stop()
	_ = conn.SetDeadline(time.Time{})

	// A program that does not read counts as gone. The lines of a program that has hung up can still be read.
	if errors.Is(err, os.ErrDeadlineExceeded) {
		_ = conn.Close()
	}
	return conn, io.MultiReader(bytes.NewReader(early), conn), nil
}
