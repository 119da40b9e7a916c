package adapter

import (
	"context"
	"reflect"
	"testing"
)

// The check of the API would not see a change inside a field whose type belongs to another package.
func TestDeclarationHasOnlyPredeclaredTypes(t *testing.T) {
	for field := range reflect.TypeFor[Declaration]().Fields() {
		if field.Type.Name() == "" || field.Type.PkgPath() != "" {
			t.Errorf("the field %s has the type %v, want a predeclared one", field.Name, field.Type)
		}
	}
}

func TestReplyIsStoredInItsFormatAndReplayed(t *testing.T) {
	w, _ := open(t)
	reply := Reply{Status: 5, Body: []byte("r-1")}
	answer := func(_ context.Context, attempt Attempt) error {
		attempt.SetReply(reply)
		if got, want := string(attempt.exchange.Reply.Head), "5\r\n\r\n"; got != want {
			t.Errorf("the stored head is %q, want %q", got, want)
		}
		return nil
	}

	for _, want := range []Outcome{{}, {Replayed: true, Stored: &reply}} {
		got, err := DeliverRequest(t.Context(), w.step, "o-17", &Declaration{Fingerprint: "f"}, answer)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("DeliverRequest = %+v, %v; want %+v", got, err, want)
		}
	}
}
