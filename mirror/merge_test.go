package mirror

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
)

func TestMergeKeepsCompletionsOfBothSides(t *testing.T) {
	record := func(s State, workflow string, doneBy ...string) *Message {
		return &Message{ID: "o-1", State: s, Workflow: workflow, Attempts: 1, DoneBy: doneBy}
	}
	done, open, failed := record(Done, "ship"), record(InFlight, "ship"), record(Failed, "ship")
	again, stamped, restamped := record(InFlight, "ship"), record(Done, "ship"), record(InFlight, "ship")
	again.Redone = true
	stamped.Stamp, restamped.Stamp = "1", "2"
	afterSettling := record(InFlight, "ship")
	afterSettling.Attempts = 2
	recovered := record(Done, "recover")
	recovered.Attempts = 2
	parcel := record(InFlight, "")
	parcel.PartOf = "order"
	run := &Message{ID: codec.RunPrefix + "1", State: Done, Payload: []byte(codec.FlowMark)}
	failedRun := &Message{ID: run.ID, State: Failed, Payload: run.Payload}
	encode := func(m *Message) []byte {
		if m == nil {
			return nil
		}
		b, err := m.MarshalBinary()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for name, tt := range map[string]struct{ current, diverged, want *Message }{
		"unknown here, done there":         {nil, done, done},
		"in flight here, done there":       {open, done, done},
		"failed here, done there":          {failed, done, done},
		"done here, in flight there":       {done, open, done},
		"done here, failed there":          {done, failed, done},
		"done here, only a fence there":    {done, record(InFlight, ""), done},
		"in flight here, settled there":    {open, record(Done, ""), record(Done, "")},
		"begun again here":                 {again, done, again},
		"begun again there":                {done, again, nil},
		"begun again there, only fenced":   {done, record(InFlight, "ship", "ship"), nil},
		"begun there after it was settled": {record(Done, ""), afterSettling, nil},
		"unknown here, in flight there":    {nil, open, nil},
		"unknown here, failed there":       {nil, failed, nil},
		"failed here, in flight there":     {failed, open, nil},
		"another message with that id":     {stamped, restamped, nil},
		"a run that is done there":         {nil, run, run},
		"a run that is done on both sides": {run, run, run},
		"a run that is done only here":     {run, failedRun, run},
		"a run that has failed on both":    {failedRun, failedRun, failedRun},
		"a run that is done only there":    {failedRun, run, nil},
		"a run that has failed there":      {nil, failedRun, nil},
		"two workflows are done":           {done, record(Done, "bill"), record(Done, "ship", "bill")},
		"another workflow is open here":    {record(InFlight, "bill"), done, record(InFlight, "bill", "ship")},
		"another workflow is open there":   {done, record(InFlight, "bill"), record(InFlight, "bill", "ship")},
		"the next workflow is open there":  {open, record(InFlight, "bill", "ship"), record(InFlight, "bill", "ship")},
		"the next workflow failed there":   {nil, record(Failed, "bill", "ship"), record(Failed, "bill", "ship")},
		"recovered here, in flight there":  {recovered, open, nil},
		"a parcel has begun on both sides": {parcel, parcel, parcel},
		"a parcel has begun only there":    {nil, parcel, parcel},
		"a parcel is done there":           {parcel, done, done},
	} {
		got, inFlight := merge(encode(tt.current), encode(tt.diverged))
		wantInFlight := tt.want != nil && tt.want.State == InFlight && tt.want != parcel
		if !reflect.DeepEqual(got, encode(tt.want)) || inFlight != wantInFlight {
			m, _ := Unmarshal(got)
			t.Errorf("%s: got %+v, in flight %v; want %+v", name, m, inFlight, tt.want)
		}
	}

	done.Instance = "a" // the fields of later releases follow this one
	later := append(encode(done), 200, 1, 2)
	if got, _ := merge(encode(open), later); !bytes.Equal(got, later) {
		t.Errorf("the field of a later release is lost: %q", got)
	}
	for _, plain := range [][]byte{{}, []byte("paid")} {
		here, _ := merge(plain, encode(done))
		there, _ := merge(encode(open), plain)
		if here != nil || there != nil {
			t.Errorf("the plain entry %q is merged: %q, %q", plain, here, there)
		}
	}
}
