package httphook

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"testing"
)

// These frames follow the specifications of gRPC over HTTP/2, of gRPC-Web and of Connect.
const (
	messageFrame = "\x00\x00\x00\x00\x02\x80\x02"
	webOK        = "\x80\x00\x00\x00\x10grpc-status: 0\r\n"
	webNotFound  = "\x80\x00\x00\x00\x1egrpc-message:no\r\ngrpc-status:5"
	webInZstd    = "\x81\x00\x00\x00\x04\x28\xb5\x2f\xfd"
)

func gzipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write([]byte(text)) // A Buffer does not fail.
	_ = w.Close()
	return b.String()
}

func TestCodeOfAResponse(t *testing.T) {
	zstd := http.Header{"Grpc-Encoding": {"zstd"}}
	for name, c := range map[string]struct {
		protocol       protocol
		header         http.Header
		body, encoding string
		want           rpcCode
		wantUnreadable bool
	}{
		"a trailer":            {protocol: grpcProtocol, header: http.Header{"Trailer:grpc-status": {"14"}}, want: 14},
		"an announced trailer": {protocol: grpcProtocol, header: http.Header{"Grpc-Status": {"0"}}},
		"a trailer after a header": {
			protocol: grpcProtocol, header: http.Header{"Grpc-Status": {"0"}, "Trailer:Grpc-Status": {"5"}}, want: 5,
		},
		"no trailer":          {protocol: grpcProtocol, body: messageFrame, want: codeUnknown},
		"a malformed trailer": {protocol: grpcProtocol, header: http.Header{"Grpc-Status": {"-0"}}, want: codeUnknown},

		"only a header":      {protocol: grpcWeb, header: http.Header{"Grpc-Status": {"7"}}, want: 7},
		"an empty stream":    {protocol: grpcWeb, body: webOK},
		"a late error":       {protocol: grpcWeb, body: messageFrame + webNotFound, want: codeNotFound},
		"no last frame":      {protocol: grpcWeb, body: messageFrame, want: codeUnknown},
		"half a last frame":  {protocol: grpcWeb, body: messageFrame + webOK[:20], want: codeUnknown},
		"a huge length":      {protocol: grpcWeb, body: "\x00\xff\xff\xff\xff" + webOK, want: codeUnknown},
		"a body in gzip":     {protocol: grpcWeb, body: gzipped(webNotFound), encoding: "gzip", want: 5},
		"a body in br":       {protocol: grpcWeb, body: "\x0b", encoding: "br", wantUnreadable: true},
		"zstd and a message": {protocol: grpcWeb, header: zstd, body: messageFrame + webInZstd, wantUnreadable: true},
		"only zstd":          {protocol: grpcWeb, header: zstd, body: webInZstd, want: 2, wantUnreadable: true},
		"padded chunks":      {protocol: grpcWebText, body: "AAAAAAKAAg==gAAAABBncnBjLXN0YXR1czogNQ0K", want: 5},

		"a good end":  {protocol: connectProtocol, body: messageFrame + "\x02\x00\x00\x00\x02{}"},
		"no end":      {protocol: connectProtocol, body: messageFrame, want: codeUnknown},
		"the code ok": {protocol: connectProtocol, body: "\x02\x00\x00\x00\x17" + `{"error":{"code":"ok"}}`, want: 2},
	} {
		r := rpcResponse{protocol: c.protocol, header: c.header, body: []byte(c.body), encoding: c.encoding}
		if got, isReadable := r.code(); got != c.want || isReadable == c.wantUnreadable {
			t.Errorf("code of %s = %d, readable %v; want %d, %v", name, got, isReadable, c.want, !c.wantUnreadable)
		}
	}
}

func FuzzCodeOfAResponse(f *testing.F) {
	f.Add([]byte(messageFrame + webNotFound))
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, p := range []protocol{grpcWeb, grpcWebText, connectProtocol} {
			code, _ := rpcResponse{protocol: p, body: body}.code()
			if code == codeOK && len(body) <= framePrefix {
				t.Errorf("%q is a success in %s, although it has no room for a status", body, p)
			}
		}
	})
}
