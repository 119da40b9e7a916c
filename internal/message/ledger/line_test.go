package ledger

import (
	"encoding/base64"
	"strings"
	"testing"
)

// lineOf returns the line whose fields are separated by bars in text. It encodes the payload.
func lineOf(text string) []byte {
	at := strings.LastIndex(text, "|") + 1
	return base64.StdEncoding.AppendEncode([]byte(strings.ReplaceAll(text[:at], "|", "\t")), []byte(text[at:]))
}

func quoted(size int) string { return `"` + strings.Repeat("x", size) + `"` }

func TestEachOperationKeepsItsFields(t *testing.T) {
	for _, text := range []string{
		`begin|7|repeats|"orders"|` + quoted(700) + `|"fp"|"17"|5000|{"rememberMs":9000}`,
		`effect|7|nested|` + quoted(200) + `|` + quoted(200) + `|""|""|0|`,
		`effect-end|7|failed|"ship"|"1"|` + quoted(300) + `|""|600|`,
		`step|7|producer|"send"|"3"|""|""|0|`,
		`step-end|7|failed|""|"3"|"no"|""|600|`,
		`begin|7|once|` + quoted(1024) + `|` + quoted(1024) + `|"east"|"17"|0|{"rememberMs":9000}`,
		`begin|7|again|"orders"|"o-1"|""|""|0|{"rememberMs":0,"repeats":true,"payload":"b2s="}`,
		`publish|7||` + quoted(1024) + `|"3"|"east"|` + quoted(1024) + `|0|"digest"`,
		`publish|7|begun|"ship"|"3"|""|""|0|`,
		`publish-end|7|failed|""|"3"|"no"|"p-1"|600|`,
		`end|7|interrupted|""|""|"no"|""|600|`,
		`commit|0||""|""|""|""|0|`,
		`seen|0||""|` + quoted(1024) + `|""|""|0|`,
		`renew|7||""|""|""|""|0|`,
		`end|7|completed|"charge"|""|""|""|600|{"head":"MjAx","body":"b2s="}`,
		`end|7|failed|"(exhausted)"|"refund"|"no"|""|600|`,
		`end|7|completed|"(inner delivery)"|""|""|""|600|`,
		`effect-end|7|completed|"ship"|"1"|"(inner delivery)"|""|600|7`,
		`due|0||"orders"|""|""|""|0|`,
		`source|2|failed|"orders"|"kafka:9092"|"no"|"0"|600|`,
		`source|2|reading|"orders"|"kafka:9092"|"advice"|"30"|600|`,
		`source|2|reading|"orders"|"file:///in"|"a; b"|"0"|600|{"remedy":"c; d"}`,
		`source|2|withdrawn|"orders"|"kafka:9092"|""|""|0|`,
		`exhausted|0||"orders"|` + quoted(700) + `|"no"|""|0|`,
		`signal|0||""|""|""|""|0|`,
		`work|8||""|""|""|""|0|`,
		`work-end|8||""|""|""|""|0|`,
	} {
		c, err := ParseLine(lineOf(text))
		if got := c.AppendLine(nil); err != nil || string(got) != string(lineOf(text)) {
			t.Errorf("%s became %q, %v", text, got, err)
		}
	}
}

func TestMalformedLinesAreRefused(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{`renew|7||""|""|""|0|`, "9 fields"},
		{"\xff" + `|7||""|""|""|""|0|`, "of UTF-8"},
		{`renew|x||""|""|""|""|0|`, "number of the delivery"},
		{`renew|7||name|""|""|""|0|`, "JSON strings"},
		{`renew|7||""|""|""|""|-1|`, "microseconds"},
		{`renew|7||""|""|""|""|0|{}`, "the payload must"},
		{`end|7|failed|""|""|""|""|0|[]`, "the payload must"},
		{`effect|7||` + quoted(201) + `|""|""|""|0|`, "a name can have 200"},
		{`effect|7||"ship"|` + quoted(201) + `|""|""|0|`, "this id 200"},
		{`begin|7|again|"orders"|` + quoted(1025) + `|""|""|0|`, "this id 1024"},
		{`publish|7||""|"3"|""|""|0|`, "needs a name"},
		{`exhausted|0||"orders"|""|""|""|0|`, "needs an id"},
		{`begin|7||"orders"|"o-1"|` + quoted(65) + `|""|0|`, "can have 64"},
		{`begin|7||"orders"|"o-1"|""|` + quoted(65) + `|0|`, "can have 64"},
	} {
		if _, err := ParseLine(lineOf(tt.text)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want an error with %q", tt.text, err, tt.want)
		}
	}

	if _, err := ParseLine(append(lineOf(`renew|7||""|""|""|""|0|`), '!')); err == nil {
		t.Error("a payload need not be base64")
	}
}

func TestAnswersKeepTheirLines(t *testing.T) {
	for want, a := range map[string]Answer{
		``:                       {Left: 1},
		`{"state":"busy"}`:       {State: Busy},
		`{"warning":"small"}`:    {Warning: "small"},
		`{"ignored":"short"}`:    {WhyNotRemembered: "short"},
		`{"begun":true}`:         {Begun: true},
		`{"due":[{"id":"o-1"}]}`: {Due: []Due{{ID: "o-1"}}},
	} {
		if got := strings.TrimPrefix(string(a.AppendLine(nil)), "\t"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
