package profiler

import (
	"bytes"
	"compress/gzip"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
)

func gzipped(text string) string {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte(text)) // A Buffer does not fail.
	_ = w.Close()
	return packed.String()
}

func TestRehearsalShowsTheFirstDifferenceOfTwoReplies(t *testing.T) {
	reply := func(status int, header, body string) delivery.Reply {
		return delivery.Reply{Head: delivery.Head(status, []byte(header)), Body: []byte(body)}
	}
	ok := func(body string) delivery.Reply { return reply(200, "", body) }
	frame := func(text string) delivery.Reply {
		content := gzipped(text)
		return reply(200, "Content-Type: application/grpc", string([]byte{1, 0, 0, 0, byte(len(content))})+content)
	}
	body := func(before, after string) difference { return difference{"the response", before, after} }
	long, shown := strings.Repeat("€", 500), strings.Repeat("€", 13)

	for name, c := range map[string]struct {
		before, after delivery.Reply
		want          difference
	}{
		"equal":  {ok("a"), ok("a"), difference{}},
		"status": {reply(201, "", "a"), ok("b"), difference{"the status of the response", "201", "200"}},
		"header": {reply(200, "A: 1", ""), ok(""), difference{"a header of the response", `"A: 1"`, `""`}},
		"both":   {reply(200, "A: 1", "a"), ok("b"), body(`"a"`, `"b"`)},
		"long":   {ok(long + "1" + long), ok(long), body(`…"`+shown+"1"+shown+`"…`, `…"`+shown+`"`)},
		"gzip":   {ok(gzipped("a")), ok(gzipped("b")), body(`"a"`, `"b"`)},
		"frame":  {frame("a"), frame("b"), body(`"a"`, `"b"`)},

		"reordered text":     {ok("ab"), ok("ba"), body(`"ab"`, `"ba"`)},
		"reordered protobuf": {reply(0, "", "ab"), reply(0, "", "ba"), difference{}},
		"reordered frame":    {frame("ab"), frame("ba"), difference{}},
	} {
		if got, differs := differenceOfReplies(c.before, c.after); got != c.want || differs != (got != difference{}) {
			t.Errorf("%s: got %+v and %t, want %+v", name, got, differs, c.want)
		}
	}
}

func FuzzRehearsalComparesAnyBodies(f *testing.F) {
	f.Add([]byte("\x01\xff\xff\xff\xff"), []byte("\x01\x00"))
	f.Add([]byte(gzipped("a")[:12]), bytes.Repeat([]byte{0x80}, 200))
	f.Fuzz(func(t *testing.T, before, after []byte) {
		d, differs := differenceOfBytes("", unpackBody(before), unpackBody(after))
		if differs && d.before == d.after {
			t.Errorf("both excerpts are %s, want them to show the difference", d.before)
		}
	})
}
