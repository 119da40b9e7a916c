package adminserver

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// stepLines has lines in which "|" stands for a tab, with a part of their error.
var stepLines = map[string]string{
	`1|worc|"workflow"|"started"|"m"|"w"|"i"|""|"7"|AAE=`:             "",
	`2|wfa|"producer"|"started"|"\u0009\/\ud83d\ude00"|"p"|""|""|""|`: "",
	`3||"service"|"failed"|"m"|"s"|""|"a \"b\""|""|`:                  "",
	`4|wc|"workflow"|"running"|"m"|"w"|""|""|""|`:                     "",
	`5|w|"workflow"|"running"|"m"|"w"|""|""|""|`:                      "phase is",
	`0||"service"|"started"|"m"|"s"|""|""|""|`:                        "positive tag",
	`6||"service"|"started"|"m"|"s"|""|""|`:                           "10 fields",
	`7||"service"|"started"|"\x41"|"s"|""|""|""|`:                     "no JSON string",
	`8||"service"|"started"|"|"s"|""|""|""|`:                          "no JSON string",
	`9||"service"|"started"|"a"b"|"s"|""|""|""|`:                      "no JSON string",
	`10||"service"|"started"|null|"s"|""|""|""|`:                      "no JSON string",
	`11|f|"service"|"started"|"m"|"s"|""|""|""|`:                      `"fence"`,
	`12|c|"service"|"started"|"m"|"s"|""|""|""|`:                      `"commit"`,
	`13|r|"workflow"|"completed"|"m"|"w"|""|""|""|`:                   `"repeats"`,
	`14||"workflow"|"started"|"m"|"w"|""|""|""|!`:                     "base64",

	`17|wct600|"workflow"|"completed"|"m"|"w"|""|""|""|`:      "",
	`18|t0|"service"|"failed"|"m"|"s"|""|""|""|`:              "",
	`19|t5|"service"|"started"|"m"|"s"|""|""|""|`:             `"tookUs"`,
	`20|t5w|"service"|"failed"|"m"|"s"|""|""|""|`:             "t and a number",
	`21|t31536000000001|"service"|"failed"|"m"|"s"|""|""|""|`: "to a year",

	"15||\"service\"|\"started\"|\"\xff\"|\"s\"|\"\"|\"\"|\"\"|":                "UTF-8",
	`16||"workflow"|"started"|"m"|"w"|""|""|"` + strings.Repeat("x", 65) + `"|`: "64 bytes",
}

func withTabs(line string) []byte { return []byte(strings.ReplaceAll(line, "|", "\t")) }

func TestParseLine(t *testing.T) {
	for line, want := range stepLines {
		if _, err := parseLine(withTabs(line)); (err == nil) != (want == "") ||
			err != nil && !strings.Contains(problemOf(err).Detail+problemOf(err).Mend, want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
}

// A line that is accepted means the same as the request with its fields.
func FuzzParseLine(f *testing.F) {
	for line := range stepLines {
		f.Add(withTabs(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		st, err := parseLine(line)
		if kind := admin.KindOf(err); err != nil {
			if kind != admin.KindUsage && kind != admin.KindTooLarge {
				t.Errorf("the error has the kind %s: %v", kind, err)
			}
			return
		}
		fields := bytes.Split(line, []byte{'\t'})
		request := map[string]any{}
		for i, name := range []string{"kind", "phase", "id", "step", "instance", "error", "stamp"} {
			request[name] = json.RawMessage(fields[2+i])
		}
		for _, name := range []string{"fence", "alone", "once", "repeats", "commit"} {
			request[name] = bytes.IndexByte(fields[1], name[0]) >= 0
		}
		if _, took, timed := strings.Cut(string(fields[1]), "t"); timed {
			request["tookUs"], _ = strconv.Atoi(took)
		}
		if len(fields[9]) > 0 {
			request["payload"], request["payloadEncoding"] = string(fields[9]), admin.InBase64
		}
		body, err := json.Marshal(request)
		if err != nil {
			t.Fatal(err)
		}
		if steps, err := parseSteps(body); err != nil || !reflect.DeepEqual(steps[0], st.Step) {
			t.Errorf("the line is %+v, and the request %+v, %v", st.Step, steps, err)
		}
		if st.Phase == phaseRunning && !st.Commit {
			t.Error("the line has no effect")
		}
	})
}
