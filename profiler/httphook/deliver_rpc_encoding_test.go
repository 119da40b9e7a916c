package httphook

import (
	"encoding/base64"
	"encoding/binary"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"
)

func TestStatusOfALargeResponseTakesLittleMemory(t *testing.T) {
	large := strings.Repeat("x", 8<<20)
	frames := inFrame(0, large) + webNotFound
	trailer := gzipped("grpc-message: " + large + "\r\ngrpc-status: 5")
	end := gzipped(`{"error":{"code":"not_found","message":"` + large + `"}}`)
	text := base64.StdEncoding.EncodeToString([]byte(frames))

	for name, r := range map[string]rpcResponse{
		"a message": {protocol: grpcWeb, body: []byte(gzipped(frames)), encoding: "gzip"},
		"base64":    {protocol: grpcWebText, body: []byte(text)},
		"a trailer": {protocol: grpcWeb, body: []byte(inFrame(flagWebTrailer|flagCompressed, trailer))},
		"an error":  {protocol: connectProtocol, body: []byte(inFrame(flagConnectEnd|flagCompressed, end))},
	} {
		r.header = http.Header{"Grpc-Encoding": {"gzip"}, "Connect-Content-Encoding": {"gzip"}}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		code, isReadable := r.code()
		runtime.ReadMemStats(&after)

		if used := after.TotalAlloc - before.TotalAlloc; code != codeNotFound || !isReadable || used > 1<<20 {
			t.Errorf("%s: code %d, readable %v, with %d bytes; want 5 within 1 MiB", name, code, isReadable, used)
		}
	}
}

func TestChunksMayArriveInPieces(t *testing.T) {
	got, err := io.ReadAll(&chunkReader{text: iotest.OneByteReader(strings.NewReader("YQ==Ym\r\nM=ZGVmZw"))})
	if string(got) != "abcdefg" || err != nil {
		t.Errorf("the chunks are %q, %v, want abcdefg", got, err)
	}
}

func inFrame(flags byte, content string) string {
	return string(binary.BigEndian.AppendUint32([]byte{flags}, uint32(len(content)))) + content
}
