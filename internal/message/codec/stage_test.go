package codec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func TestStageOfEachStoredForm(t *testing.T) {
	// These are the flags of a journal: none, final, set aside, and both.
	flags := []string{"\x00", "\x02", "\x80\x80\x02", "\x82\x80\x02"}

	for _, tt := range []struct {
		stored Envelope
		want   string
	}{
		{Envelope{State: InFlight}, "[active active given-up kept]"},
		{Envelope{State: Failed}, "[failed final failed final]"},
		{Envelope{State: Failed, ID: "o (replaced 7)", Stamp: "7"}, "[failed replaced failed replaced]"},
		{Envelope{State: Failed, Error: "it was cancelled"}, "[cancelled cancelled cancelled cancelled]"},
		{Envelope{State: Done}, "[done done done done]"},
	} {
		var got []record.Stage
		for _, flag := range flags {
			tt.stored.journal = []byte(flag + strings.Repeat("\x00", 7))
			got = append(got, tt.stored.Stage())
		}
		if fmt.Sprint(got) != tt.want {
			t.Errorf("%+v has the stages %v, want %s", tt.stored, got, tt.want)
		}
	}
}

func TestErrorOfAHandlerCancelsNothing(t *testing.T) {
	r := record.New(record.Delivery, "o-17", "orders", record.StageFailed)
	r.Failure = FailureOf("it was cancelled")
	if got := Load("o-17", encode(t, &r)); got.Stage() != record.StageFailed {
		t.Errorf("the message comes back as %v, want failed", got.Stage())
	}
}
