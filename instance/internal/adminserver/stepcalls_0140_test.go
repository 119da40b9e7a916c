package adminserver

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// UPGRADE(0.14.0): These lines are those that the Go library of that release writes.

// lineOf0140 returns what follows the tag of a line. In text, bars stand for tabs, and the payload is not yet encoded.
func lineOf0140(text string) []byte {
	at := strings.LastIndex(text, "|") + 1
	fields := strings.ReplaceAll("d|"+text[:at], "|", "\t")
	return base64.StdEncoding.AppendEncode([]byte(fields), []byte(text[at:]))
}

func TestLinesOf0140BecomeThoseOfToday(t *testing.T) {
	const undo = `"(undo)"|"00000000-4575-8c14-a730-d908cc4dbb80"`
	for _, tt := range [][2]string{
		{
			`begin|7|ordered|"w"|"m"|"f"|"s"|5|{"rememberMs":9,"attempts":3}`,
			`begin|delivery=7|workflow="w"|message="m"|source="ordered"|fingerprint="f"|stamp="s"|graceNs=5000|` +
				`rememberNs=9000000|attempts=3`,
		},
		{`begin|7|resume|"w"|"m"|""|""|0|`, `begin|delivery=7|workflow="w"|message="m"|resume=true`},
		{
			`begin|7|once|"w"|"m"|"east"|"s"|0|{"rememberMs":9,"payload":"b2s="}`,
			`begin-report|delivery=7|workflow="w"|message="m"|stamp="s"|rememberNs=9000000|instance="east"|once=true|` +
				`payload="b2s="`,
		},
		{`begin|7|again|"w"|"m"|""|""|0|`, `begin-report|delivery=7|workflow="w"|message="m"`},
		{
			`end|7|permanent|"charge"|""|"no"|"retained"|6|{"head":"MjAx","body":"b2s=","cut":true}`,
			`end|delivery=7|outcome="permanent"|error="no"|tookNs=6000|replyHead="MjAx"|replyBody="b2s="|` +
				`replyCut=true|unread="charge"|counts=true|retained=true`,
		},
		{
			`end|7|failed|"(exhausted)"|"refund"|""|"counts"|0|`,
			`end|delivery=7|outcome="failed"|owed="refund"|exhausted=true|counts=true`,
		},
		{`end|7|completed|"(inner delivery)"|""|""|""|0|`, `end|delivery=7|outcome="completed"|incomplete=true`},
		{`effect|7||"post"|"1"|""|"ff"|0|`, `effect|delivery=7|name="post"|id="1"|itemDigest=255`},
		{`effect|7|nested|"ship"|""|""|""|0|`, `effect|delivery=7|name="ship"|nested=true`},
		{
			`effect-end|7|completed|"ship"|"1"|"(inner delivery)"|""|6|[1]`,
			`effect-end|delivery=7|name="ship"|id="1"|outcome="completed"|result=[1]|tookNs=6000|incomplete=true`,
		},
		{
			`effect-end|7|unknown|"list"|""|"large"|"give-up"|0|`,
			`effect-end|delivery=7|name="list"|outcome="unstored"|error="large"`,
		},
		{
			`effect-end|7|permanent|"post"|""|""|"not-called"|0|`,
			`effect-end|delivery=7|name="post"|outcome="permanent"|notCalled=true`,
		},
		{`effect|7||` + undo + `|""|""|0|`, `renew|delivery=7|commits=true`},
		{`effect-end|7|completed|` + undo + `|""|""|0|["refund","1"]`, `undo|delivery=7|name="refund"|id="1"`},
		{`effect-end|7|completed|` + undo + `|""|""|0|`, ``},
		{`effect-end|7|withdrawn|` + undo + `|"no"|""|0|`, ``},
		{`each|7|completed|"post"|""|""|""|0|`, `each|delivery=7|name="post"|ended=true`},
		{`inner|7|failed|"w"|"m"|""|""|0|`, `inner|delivery=7|outcome="failed"|workflow="w"|message="m"`},
		{`step|7|service|"a"|"3"|"east"|""|0|`, `step|delivery=7|kind="service"|name="a"|instance="east"|run="3"`},
		{`step-end|7|failed|""|"3"|"no"|""|6|`, `step-end|delivery=7|run="3"|outcome="failed"|error="no"|tookNs=6000`},
		{
			`publish|7|on-slave|"a"|"3"|"east"|"p"|0|"d"`,
			`publish|delivery=7|name="a"|instance="east"|run="3"|parcel="p"|digest="d"|onSlave=true`,
		},
		{`publish|7|listed|"a"|""|""|""|0|`, `publish|delivery=7|name="a"|listed=true`},
		{
			`publish-end|7|failed|""|"3"|"no"|"p"|6|`,
			`publish-end|delivery=7|run="3"|parcel="p"|outcome="failed"|error="no"|tookNs=6000`,
		},
		{`renew|7||""|""|""|""|0|`, `renew|delivery=7`},
		{`results|7||""|""|""|""|0|`, `results|delivery=7`},
		{`lease|0||""|""|""|""|0|`, `lease`},
		{`commit|0||""|""|""|""|0|`, `commit`},
		{`signal|0||""|""|""|""|0|`, `signal`},
		{`work|8||""|""|""|""|0|`, `work|work=8`},
		{`work-end|8||""|""|""|""|0|`, `work-end|work=8`},
		{`seen|0||""|"m"|""|""|0|`, `seen|message="m"`},
		{`due|0||"w"|""|""|""|0|`, `due|workflow="w"`},
		{`reported|2||"w"|""|""|""|0|`, `reported|workflow="w"`},
		{`exhausted|0||"w"|"m"|"no"|""|0|`, `exhausted|workflow="w"|message="m"|error="no"`},
		{`invalid|0||"w"|""|"no"|""|0|`, `invalid-id|workflow="w"|error="no"`},
		{
			`mistake|0|nested-write|"w"|"m"|"/a"|"e"|0|`,
			`mistake|mistake="nested-write"|workflow="w"|message="m"|effect="e"|path="/a"`,
		},
		{`circling|0||"w"|"m"|"t"|""|6|`, `circling|workflow="w"|message="m"|topic="t"|lapNs=6000`},
		{`circling|0|withdrawn|"w"|"m"|""|""|0|`, `circling-end|workflow="w"|message="m"`},
		{
			`source|2|failed|"w"|"k"|"no"|"1"|6|`,
			`source|consumer=2|workflow="w"|brokers="k"|state="unreadable"|lastedNs=6000|error="no"|` +
				`redeliveryNs=1000000000`,
		},
		{
			`source|2|reading|"w"|"file:///in"|"a"|"0"|0|{"remedy":"r","waiting":4}`,
			`source|consumer=2|workflow="w"|folder="/in"|state="reading"|advice="a"|remedy="r"|waitingFiles=4`,
		},
		{`source|2|withdrawn|"w"|"k"|""|""|0|`, `source-end|consumer=2`},
		{`failed-files|2||"w"|"f"|""|"3"|6|`, `failed-files|consumer=2|count=3|newest="f"|ageNs=6000`},
		{`rehearsal|0|warning|"w"|""|"t"|""|0|`, `rehearsal-warning|workflow="w"|text="t"`},
		{`rehearsal|7|omitted|"w"|""|"t"|""|0|`, `rehearsal-omission|delivery=7|text="t"`},
		{`rehearsal|7||"w"|""|""|""|0|`, ``},
	} {
		got, err := translate0140(1, lineOf0140(tt[0]))
		if err != nil || string(got) != strings.ReplaceAll(tt[1], "|", "\t") {
			t.Errorf("%s becomes %q with the error %v, want %s", tt[0], got, err, tt[1])
		}
	}

	if got, err := translate0140(0, lineOf0140(`results|7||""|""|""|""|0|`)); got != nil || err != nil {
		t.Errorf("results without a tag becomes %q with the error %v, want nothing", got, err)
	}
}

func TestMalformedLinesOf0140AreRefused(t *testing.T) {
	for _, line := range [][]byte{
		lineOf0140(`renew|7||""|""|""|0|`),
		lineOf0140(`renew|x||""|""|""|""|0|`),
		lineOf0140(`renew|7||name|""|""|""|0|`),
		lineOf0140(`dance|7||""|""|""|""|0|`),
		lineOf0140(`end|7|failed|""|""|""|""|0|[]`),
		append(lineOf0140(`renew|7||""|""|""|""|0|`), '!'),
	} {
		if got, err := translate0140(1, line); err == nil {
			t.Errorf("%q becomes %q, want an error", line, got)
		}
	}
}

// The ids are those that the library of 0.14.0 computes, and it ignores an entry with another one.
func TestLibraryOf0140GetsUndosAndCheckpointsAsResults(t *testing.T) {
	a := ledger.Answer{Begun: true}
	a.Progress = progress0140(ledger.Progress{
		Results: []ledger.Result{{Name: "charge", Value: []byte("7")}},
		Undos:   []ledger.Undo{{Name: "refund"}},
		Checkpoints: []record.Checkpoint{
			{Name: "rows", Key: codec.CheckpointKey("rows"), Last: 2, Sum: 5, Open: []record.OpenPart{{2, 3}}},
		},
	})

	want := "\t" + `{"begun":true,"results":[{"name":"charge","value":7},` +
		`{"name":"(undo)","id":"` + record.Key("", "", "", "refund", "") + `","value":["refund",""]},` +
		`{"name":"(each)","id":"` + record.Key("", "", "", "(each)", "rows") + `",` +
		`"value":{"name":"rows","last":2,"sum":5,"open":[[2,3]],"repeated":0}}]}`
	if got := string(a.AppendLine(nil)); got != want {
		t.Errorf("the answer is %s, want %s", got, want)
	}
}
