package ledger

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

func TestRepliesAreParsedAsByPackageJSON(t *testing.T) {
	for _, text := range []string{
		`{"head":"MjAx","body":"b2s="}`,
		`{"head":"MjAx","body":""}`,
		`{"head":"MjAx","body":"b2s=","cut":true}`,
		`{"head":"MjAx","body":"b2s=","head":"NTAw"}`,
		`{"head":"MjAx","body":"\/\/\/\/"}`,
		`{"body":"bm8=","body":"b2s="}`,
		`{"body":"b2s="}`,
		`{"head":"MjAx","more":{"a":"b","body":"b2s="}}`,
		`{"head":"MjAx","more":{"a":"b","body":"b2s="}`,
		`{"head":"MjAx\","body":"b2s="}`,
		`{"head":"MjAx","body":"b2s"}`,
		`{"head":"MjAx","body":"b2s=`,
	} {
		var want delivery.Reply
		wantErr := json.Unmarshal([]byte(text), &want)

		got, err := parseReply([]byte(text))
		if (err == nil) != (wantErr == nil) || (err == nil && !reflect.DeepEqual(got, want)) {
			t.Errorf("%s became %+v, %v; want %+v, %v", text, got, err, want, wantErr)
		}
	}
}

func TestTheBodyOfOurOwnReplyBypassesPackageJSON(t *testing.T) {
	text, _ := json.Marshal(delivery.Reply{Head: []byte("201"), Body: []byte("ok")})
	if rest, body := cutBody(text); string(rest) != `{"head":"MjAx"}` || string(body) != "ok" {
		t.Errorf("%s was cut into %s and %q", text, rest, body)
	}
}

func BenchmarkParseLargeReply(b *testing.B) {
	reply := delivery.Reply{Head: []byte("200"), Body: bytes.Repeat([]byte("kettle "), 8500)}
	line := (&Call{Op: OpEnd, Mode: Completed, Reply: reply}).AppendLine(nil)
	for b.Loop() {
		if _, err := ParseLine(line); err != nil {
			b.Fatal(err)
		}
	}
}
