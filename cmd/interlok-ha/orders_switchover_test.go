package main

import (
	"encoding/json"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

func TestSwitchoverShowsTheHealthCheckAndTheWayBack(t *testing.T) {
	decode := func(text string) (s admin.Status) {
		if err := json.Unmarshal([]byte(text), &s); err != nil {
			t.Fatal(err)
		}
		return s
	}
	describe := describeSwitchover(shell.Target{}, decode(`{"master":{"name":"a"}}`))

	const onB = `{"master":{"name":"b"},"service":`
	const back = "; to go back, run interlok-ha switchover --to a"
	for _, c := range []struct{ status, want string }{
		{`{"master":{"name":"a"},"service":{"state":"works","instance":"a"}}`, ""},
		{onB + `{"state":"down","why":"b starts it"}}`, "waiting for the service: b starts it" + back},
		{
			onB + `{"state":"down","healthError":"404"}}`,
			"waiting for the service, whose health check fails: 404" + back,
		},
		{onB + `{"state":"works","instance":"b"}}`, "the service works on b; checking that it keeps working"},
	} {
		if got := describe(decode(c.status)); got != c.want {
			t.Errorf("the progress for %s is %q, want %q", c.status, got, c.want)
		}
	}
}
