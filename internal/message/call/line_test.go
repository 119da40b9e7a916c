package call

import (
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// examples has each field of each operation. Bars stand for tabs.
var examples = map[string]Call{
	`begin|delivery=7|workflow="orders"|message="o\t17"|source="ordered"|resume=true|fingerprint="f"|` +
		`broker=true|stamp="s"|graceNs=5|rememberNs=1000000000|attempts=3`: &Begin{
		Delivery: 7, Workflow: "orders", Message: "o\t17", Source: record.Ordered, Resume: true, Fingerprint: "f",
		IsBroker: true, Stamp: "s", Grace: 5, Remember: time.Second, Attempts: 3,
	},
	`begin|workflow="orders"|message="ü"`: &Begin{Workflow: "orders", Message: "ü"},
	`end|delivery=7|outcome="failed"|error="no"|reason="conflict"|tookNs=6|replyHead="MjAx"|replyBody="b2s="|` +
		`replyCut=true|unread="a"|owed="b"|incomplete=true|exhausted=true|counts=true|retained=true`: &End{
		Delivery: 7, Outcome: Failed, Error: "no", Reason: record.Conflict, Took: 6,
		Reply:  delivery.Reply{Head: []byte("201"), Body: []byte("ok"), Cut: true},
		Unread: "a", Owed: "b", Incomplete: true, Exhausted: true, Counts: true, Retained: true,
	},
	`end|outcome="completed"`: &End{Outcome: Completed},
	`effect|delivery=7|name="ship"|id="1"|nested=true|encloses=true|itemDigest=18446744073709551615`: &Effect{
		Delivery: 7, Name: "ship", ID: "1", Nested: true, Encloses: true, Digest: 1<<64 - 1,
	},
	`effect-end|delivery=7|name="ship"|id="1"|outcome="completed"|result={"a":"="}|error="e"|tookNs=6|` +
		`incomplete=true|notCalled=true`: &EffectEnd{
		Delivery: 7, Name: "ship", ID: "1", Outcome: Completed, Result: []byte(`{"a":"="}`), Error: "e", Took: 6,
		Incomplete: true, NotCalled: true,
	},
	`effect-end|name="ship"|outcome="unstored"`: &EffectEnd{Name: "ship", Outcome: Unstored},
	`undo|delivery=7|name="refund"|id="1"`:      &Undo{Delivery: 7, Name: "refund", ID: "1"},
	`each|delivery=7|name="rows"|ended=true`:    &Each{Delivery: 7, Name: "rows", Ended: true},
	`inner|delivery=7|outcome="failed"|workflow="w"|message="m"`: &Inner{
		Delivery: 7, Outcome: Failed, Workflow: "w", Message: "m",
	},
	`step|delivery=7|kind="service"|name="check"|instance="east"|run="3"`: &Step{
		Delivery: 7, Kind: "service", Name: "check", Instance: "east", Run: "3",
	},
	`step-end|delivery=7|run="3"|outcome="failed"|error="no"|tookNs=6`: &StepEnd{
		Delivery: 7, Run: "3", Outcome: Failed, Error: "no", Took: 6,
	},
	`renew|delivery=7|commits=true`:            &Renew{Delivery: 7, Commits: true},
	`label|delivery=7|name="order"|value="42"`: &Label{Delivery: 7, Label: record.Label{Name: "order", Value: "42"}},
	`lease`:                 &Lease{},
	`results|delivery=7`:    &Results{Delivery: 7},
	`due|workflow="w"`:      &Due{Workflow: "w"},
	`reported|workflow="w"`: &Reported{Workflow: "w"},
	`signal`:                &Signal{},
	`work|work=8`:           &Work{Number: 8},
	`work-end|work=8`:       &WorkEnd{Number: 8},

	`exhausted|workflow="w"|message="m"|error="no"`: &Exhausted{Workflow: "w", Message: "m", Error: "no"},

	`begin-report|delivery=7|workflow="w"|message="m"|stamp="s"|rememberNs=9|instance="east"|once=true|` +
		`undeclared=true|redelivers=true|payload="AP8="`: &BeginReport{
		Delivery: 7, Workflow: "w", Message: "m", Stamp: "s", Remember: 9, Instance: "east", Once: true,
		Undeclared: true, Redelivers: true, Payload: []byte{0, 255},
	},
	`publish|delivery=7|name="send"|instance="east"|run="3"|parcel="p"|digest="d"|listed=true|onSlave=true|` +
		`begun=true`: &Publish{
		Delivery: 7, Name: "send", Instance: "east", Run: "3", Parcel: "p", Digest: "d", Listed: true, OnSlave: true,
		Begun: true,
	},
	`publish-end|delivery=7|run="3"|parcel="p"|outcome="withdrawn"|error="no"|tookNs=6`: &PublishEnd{
		Delivery: 7, Run: "3", Parcel: "p", Outcome: Withdrawn, Error: "no", Took: 6,
	},
	`commit`:           &Commit{},
	`seen|message="m"`: &Seen{ID: "m"},

	`invalid-id|workflow="w"|error="no"`: &InvalidID{Workflow: "w", Error: "no"},
	`mistake|mistake="invalid-content"|workflow="w"|message="m"|cause="no"`: &Mistake{
		Kind: InvalidContent, Workflow: "w", Message: "m", Cause: "no",
	},
	`mistake|mistake="nested-write"|workflow="w"|message="m"|effect="e"|path="/a"`: &Mistake{
		Kind: NestedWrite, Workflow: "w", Message: "m", Effect: "e", Path: "/a",
	},
	`circling|workflow="w"|message="m"|topic="t"|lapNs=6`: &Circling{Workflow: "w", Message: "m", Topic: "t", Lap: 6},
	`circling-end|workflow="w"|message="m"`:               &CirclingEnd{Workflow: "w", Message: "m"},
	`source|consumer=2|workflow="w"|brokers="k"|folder="/in"|state="reading"|lastedNs=6|error="e"|advice="a"|` +
		`remedy="r"|heldBack="h"|discard="d"|redeliveryNs=9|waitingFiles=4`: &Source{
		Consumer: 2, Workflow: "w", Brokers: "k", Folder: "/in", State: Reading, Lasted: 6, Error: "e", Advice: "a",
		Remedy: "r", HeldBack: "h", Discard: "d", Redelivery: 9, WaitingFiles: 4,
	},
	`source-end|consumer=2`:                              &SourceEnd{Consumer: 2},
	`failed-files|consumer=2|count=3|newest="f"|ageNs=6`: &FailedFiles{Consumer: 2, Count: 3, Newest: "f", Age: 6},
	`rehearsal-warning|workflow="w"|text="t"`:            &RehearsalWarning{Workflow: "w", Text: "t"},
	`rehearsal-omission|delivery=7|text="t"`:             &RehearsalOmission{Delivery: 7, Text: "t"},
}

func withTabs(text string) []byte { return []byte(strings.ReplaceAll(text, "|", "\t")) }

// One parser reads all lines twice, so that a field which an earlier line has left behind would show.
func TestEachCallHasItsLine(t *testing.T) {
	var p Parser
	for range 2 {
		for text, want := range examples {
			if got := Append(nil, want); string(got) != string(withTabs(text)) {
				t.Errorf("%+v is written as %q, want %q", want, got, text)
			}
			if got, err := p.Parse(withTabs(text)); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s is read as %+v with the error %v, want %+v", text, got, err, want)
			}
		}
	}
}

// A field that fields.go forgets would work in an embedded program, and get lost on the stream.
func TestExamplesHaveEveryField(t *testing.T) {
	for _, c := range everyCall() {
		for field := range reflect.TypeOf(c).Elem().Fields() {
			isShown := !field.IsExported() || field.Type.Kind() == reflect.Func
			for _, example := range examples {
				if v := reflect.ValueOf(example); v.Type() == reflect.TypeOf(c) {
					isShown = isShown || !v.Elem().FieldByIndex(field.Index).IsZero()
				}
			}
			if !isShown {
				t.Errorf("no example has the field %s of %T", field.Name, c)
			}
		}
	}
}

func TestEachCallWithADeliveryBelongsToIt(t *testing.T) {
	for text, c := range examples {
		number, _ := DeliveryOf(c)
		want := strings.Contains(text, "|delivery=7") && !strings.HasPrefix(text, "begin")
		if (number == 7) != want {
			t.Errorf("%s belongs to the delivery %d", text, number)
		}
	}
}

func TestProtocolNamesEachOperationAndField(t *testing.T) {
	page, err := os.ReadFile("../../../docs/dev/PROTOCOL.md")
	if err != nil {
		t.Fatal(err)
	}

	_, section, _ := strings.Cut(string(page), "## §12 ")
	section, _, _ = strings.Cut(section, "## §13 ")
	for text := range examples {
		for part := range strings.SplitSeq(text, "|") {
			if name, _, _ := strings.Cut(part, "="); !strings.Contains(section, "`"+name+"`") {
				t.Errorf("§12 does not name %s", name)
			}
		}
	}
}

func TestFieldsMayHaveAnyOrderAndZeroValues(t *testing.T) {
	got, err := new(Parser).Parse(withTabs(`effect|nested=false|id=""|name="ship"|itemDigest=0|delivery=7`))
	if want := (&Effect{Delivery: 7, Name: "ship"}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the call is %+v with the error %v, want %+v", got, err, want)
	}
}

func TestIndentedResultStaysInItsField(t *testing.T) {
	text := Append(nil, &EffectEnd{Name: "a", Outcome: Completed, Result: []byte("[\n\t1]")})
	if want := "\tresult=[  1]"; !strings.HasSuffix(string(text), want) {
		t.Errorf("the line is %q, want it to end with %q", text, want)
	}
}

func TestMalformedLinesAreRefused(t *testing.T) {
	quoted := func(size int) string { return `"` + strings.Repeat("x", size) + `"` }
	for text, want := range map[string]string{
		``:                                   `the operation "" is unknown`,
		`dance`:                              `the operation "dance" is unknown`,
		`lease|`:                             "unknown or repeated field",
		`renew|name="a"`:                     "unknown or repeated field",
		`renew|delivery=1|delivery=2`:        "unknown or repeated field",
		`renew` + strings.Repeat("|a=1", 99): "unknown or repeated field",
		`renew|delivery=`:                    "delivery must be a whole number",
		`renew|delivery=-1`:                  "delivery must be a whole number",
		`effect`:                             "name must be given",
		`effect|name=ship`:                   "name must be a JSON string",
		"effect|name=\"\xff\"":               "name must be a JSON string of UTF-8",
		`effect|name="a"|nested=1`:           "nested must be true or false",
		`effect|name=` + quoted(201):         "name must be at most 200 bytes long",
		`effect|name="a"|id=` + quoted(201):  "id must be at most 200 bytes long",
		`seen|message=` + quoted(1025):       "message must be at most 1024 bytes long",
		`end`:                                "outcome must be one of",
		`end|outcome="withdrawn"`:            "outcome must be one of",
		`end|outcome="failed"|reason="a"`:    "reason must be one of",
		`end|outcome="failed"|replyBody="!"`: "replyBody must be a string in base64",

		`end|outcome="failed"|tookNs=9223372036854775808`:    "tookNs must be a whole number",
		`begin|workflow="w"|message="m"|attempts=4294967296`: "attempts must be a whole number",
		`begin|workflow="w"|message=` + quoted(701):          "message must be at most 700 bytes long",
		`begin|workflow="w"|message="m"|stamp=` + quoted(65): "stamp must be at most 64 bytes long",
		`effect-end|name="a"|outcome="completed"|result={`:   "result must be JSON",
	} {
		if _, err := new(Parser).Parse(withTabs(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: the error is %v, want one with %q", text, err, want)
		}
	}
}

func TestCallWithKnownNamesNeedsNoAllocation(t *testing.T) {
	var p Parser
	buffer := make([]byte, 0, 100)
	allocations := testing.AllocsPerRun(10, func() {
		if _, err := p.Parse(Append(buffer, &EffectEnd{Delivery: 7, Name: "ship", Outcome: Failed})); err != nil {
			t.Fatal(err)
		}
	})
	if allocations > 0 {
		t.Errorf("writing and reading a call takes %v allocations, want none", allocations)
	}
}

// A line that is accepted says the same after it is written again.
func FuzzParse(f *testing.F) {
	for text := range examples {
		f.Add(withTabs(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		c, err := new(Parser).Parse(text)
		if err != nil {
			return
		}

		written := Append(nil, c)
		again, err := new(Parser).Parse(written)
		if err != nil || string(Append(nil, again)) != string(written) {
			t.Errorf("%q is written as %q, and read as %+v with the error %v", text, written, again, err)
		}
	})
}
