package natshook

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

func TestFilterCoversSubject(t *testing.T) {
	for pair, want := range map[string]bool{
		"> a": true, "a.> a.*.c": true, "a.> a.>": true, "*.b a.b": true, "a.* a.*": true,
		"a.> a": false, "a.* a.>": false, "a.b a.*": false, "a a.b": false, "*.> >": false,
	} {
		if own, subject, _ := strings.Cut(pair, " "); (filter{own}).covers(subject) != want {
			t.Errorf("%s: want %v", pair, want)
		}
	}
}

func TestAdviceHasAWholeCommandOrNone(t *testing.T) {
	long := strings.Repeat("x", 200)
	for _, c := range []struct {
		program, server filter
		ending          string
		isLogged        bool
	}{
		{filter{"b", "a"}, filter{"a", "b"}, "", false},
		{nil, filter{">"}, "", false},
		{nil, filter{"a"}, "", true},
		{filter{"a.>", "b"}, filter{"a"}, "edit orders shop --filter 'a.>' --filter b", true},
		{filter{"o'k"}, filter{"a"}, "it does not read [o'k]", true},
		{filter{long, "new"}, filter{long}, "it does not read [new]", true},
		{filter{long}, filter{long, "old"}, "the command that edits the consumer", true},
	} {
		var log strings.Builder
		config := jetstream.ConsumerConfig{Durable: "shop", FilterSubjects: c.program}
		d := durable{stream: "orders", config: config, log: slog.New(slog.NewTextHandler(&log, nil))}
		got := d.compareFilters(c.server)
		advice := got.Cause + got.Remedy
		if !strings.HasSuffix(advice, c.ending) || (advice == "") != (c.ending == "") || log.Len() > 0 != c.isLogged {
			t.Errorf("%v and %v: the advice is %q, and the log %q", c.program, c.server, advice, &log)
		}
	}
}
