package etcd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"syscall"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/interlok-ha/interlok-ha/internal/witness/backoff"
	"github.com/interlok-ha/interlok-ha/witness"
)

// client is a minimal gRPC client for etcd, built on net/http. The official client would make up a third of
// the binary. etcd's JSON gateway cannot be used instead, because it may be disabled and does not
// authenticate users by client certificate.
//
// A request is an HTTP/2 POST whose body is a five-byte header and a protobuf message. The status arrives in
// the response's trailer.
type client struct {
	*http.ClientConn
	url   string
	token string
}

// refusal is an error that a working etcd server returns. Another server of the same cluster would
// return it too.
type refusal struct {
	code int // gRPC status code
	text string
}

func (r refusal) Error() string { return r.text }

// Status codes of gRPC.
const (
	invalidArgument  = 3 // for example, the user is missing, or the token is older than a change of users
	permissionDenied = 7
	exhausted        = 8
	unauthenticated  = 16
)

// maxAnswer is the largest size of an answer in bytes.
const maxAnswer = 1 << 20

// connect opens a connection to a server at one of its addresses. If cfg is nil, it is not encrypted.
func (s *Store) connect(ctx context.Context, server, addr string, cfg *tls.Config) (*client, error) {
	t := &http.Transport{DialContext: s.link.Dial, TLSClientConfig: cfg, Protocols: new(http.Protocols)}
	scheme := "http"
	t.Protocols.SetUnencryptedHTTP2(true)
	if cfg != nil {
		scheme = "https"
		t.Protocols.SetHTTP2(true)
	}

	conn, err := t.NewClientConn(ctx, scheme, addr)
	if cfg != nil && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)) {
		err = s.access.WithTLSRemedy(fmt.Errorf("the server ended the TLS handshake, and may have no TLS: %w", err))
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		err = s.access.WithTLSRemedy(err)
	}
	return &client{ClientConn: conn, url: scheme + "://" + server}, err
}

// call sends a request to the server and returns the message in the answer.
func (c *client) call(ctx context.Context, method string, message []byte) ([]byte, error) {
	header := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))) // 0 = the message is not compressed
	body := bytes.NewReader(append(header, message...))
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url+"/etcdserverpb."+method, body)
	if err != nil {
		return nil, err
	}
	r.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"},
		"Hasleader": {"true"}} // makes a server that is cut off from the others return an error instead of waiting
	if c.token != "" {
		r.Header.Set("Token", c.token)
	}

	answer, err := c.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }()

	got, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err != nil {
		return nil, err
	}
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the server does not answer like an etcd: %s", answer.Status)
	}

	// A server that fails before it sends a message puts the status into the header instead of the trailer.
	status := cmp.Or(answer.Trailer.Get("Grpc-Status"), answer.Header.Get("Grpc-Status"))
	if status != "0" {
		text := cmp.Or(answer.Trailer.Get("Grpc-Message"), answer.Header.Get("Grpc-Message"))
		if plain, err := url.PathUnescape(text); err == nil {
			text = plain
		}
		switch code, _ := strconv.Atoi(status); code {
		case invalidArgument, permissionDenied, unauthenticated:
			return nil, refusal{code, text}
		case exhausted: // "too many requests" has this code too, and is about one server
			if strings.Contains(text, "space exceeded") {
				return nil, refusal{code, text}
			}
		}
		return nil, fmt.Errorf("%s (gRPC status %s)", text, status)
	}

	// The answer begins with a five-byte header: 0 for no compression, and the length of the message.
	if len(got) < 5 || got[0] != 0 || int(binary.BigEndian.Uint32(got[1:])) != len(got)-5 {
		return nil, errors.New("the server does not answer like an etcd")
	}
	return got[5:], nil
}

// authenticate logs in with a password. The server returns a token, which later requests contain. A
// server without authentication needs none.
func (c *client) authenticate(ctx context.Context, user, password string) error {
	got, err := c.call(ctx, "Auth/Authenticate", field(field(nil, 1, user), 2, password))
	if r, ok := errors.AsType[refusal](err); ok && strings.Contains(r.text, "authentication failed") {
		err = backoff.PasswordError{Err: err}
	}
	if err != nil && !strings.Contains(err.Error(), "authentication is not enabled") {
		return fmt.Errorf("user %s: %w", user, err)
	}
	c.token = string(find(got, 2))
	return nil
}

// txn runs a conditional write: it stores value under key if the given etcd comparison holds. With a nil
// comparison it only reads. It returns what the key contains afterwards.
func (c *client) txn(ctx context.Context, key string, when []byte, value string) (st witness.State, err error) {
	// The request to read the key has the protobuf fields RequestOp.request_range (1) and RangeRequest.key (1).
	get := field(nil, 1, field(nil, 1, key))

	// The message TxnRequest has the fields compare (1), success (2) and failure (3).
	var m []byte
	if when != nil {
		put := field(nil, 2, field(field(nil, 1, key), 2, value)) // the outer field is RequestOp.request_put (2)
		m = field(m, 1, when)
		m = field(m, 2, put)
		m = field(m, 3, get)
	}

	got, err := c.call(ctx, "KV/Txn", field(m, 2, get))
	if err != nil {
		return st, err
	}

	// The path is that of the protobuf fields TxnResponse.header and cluster_id.
	id, _ := protowire.ConsumeVarint(find(got, 1, 1))
	st.Keeps = true
	st.Life = strconv.FormatUint(id, 16)

	// The path is that of the protobuf fields responses (the last one counts), response_range, kvs and value.
	st.Value = string(find(got, 3, 1, 2, 5))
	return st, nil
}

// holds returns an etcd condition: the key has the given value, or does not exist if value is "".
func holds(key, value string) []byte {
	if value == "" {
		return version(key, 0)
	}
	// The message Compare has the fields target (2; 3 means VALUE), key (3) and value (7).
	return field(field(number(nil, 2, 3), 3, key), 7, value)
}

// version returns the etcd condition that the key's version is n. The version counts the writes to the key,
// and is 0 if the key does not exist.
func version(key string, n int64) []byte { return number(field(nil, 3, key), 4, uint64(n)) }

// field appends a field to the protobuf message m. The value is a text or another message.
func field[T string | []byte](m []byte, n protowire.Number, value T) []byte {
	return protowire.AppendBytes(protowire.AppendTag(m, n, protowire.BytesType), []byte(value))
}

// number appends an integer field to the protobuf message m.
func number(m []byte, n protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(m, n, protowire.VarintType), value)
}

// find extracts a nested field from the protobuf message m; path lists the field numbers, outermost first. It
// returns nil if the field is missing, and the last occurrence if it is repeated. Integers are not decoded.
func find(m []byte, path ...protowire.Number) (found []byte) {
	for len(m) > 0 {
		n, kind, tag := protowire.ConsumeTag(m)
		if tag < 0 {
			return nil
		}
		size := protowire.ConsumeFieldValue(n, kind, m[tag:])
		if size < 0 {
			return nil
		}

		if value := m[tag : tag+size]; n == path[0] {
			found = value
			if kind == protowire.BytesType {
				found, _ = protowire.ConsumeBytes(value)
			}
		}
		m = m[tag+size:]
	}
	if len(path) > 1 {
		return find(found, path[1:]...)
	}
	return found
}
