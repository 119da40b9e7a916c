package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestExitCodes(t *testing.T) {
	for _, tt := range []struct {
		err  error
		code int
		says string // all of standard error
	}{
		{cli.UsageError("no", "do"), 2, "interlok-ha: no\ninterlok-ha: hint: do\n"},
		{cli.UsageError("no", ""), 2, "interlok-ha: no\n"},
		{errors.New("it broke"), 1, "interlok-ha: it broke\n"},
		{context.DeadlineExceeded, 1, "interlok-ha: context deadline exceeded\n"},
		{cli.Exit{Code: 1}, 1, ""},
		{cli.Exit{Code: 3, Err: &admin.Error{Kind: admin.KindUnknown, Detail: "no answer", Mend: "ask again"}}, 3,
			"interlok-ha: no answer\ninterlok-ha: hint: ask again\n"},
		{&instance.ExitError{Code: 137}, 137, ""},
		{fmt.Errorf("run: %w", &instance.ExitError{Code: 70}), 70, ""},
		{&instance.ExitError{Code: 0}, 0, ""},
		{config.Faults{{Place: "f:1", Key: "k", Wrong: "w", Instead: "i"}}, 2,
			"f:1: k: w; i\ninterlok-ha: 1 error in the settings\n"},
		{&admin.Error{Kind: admin.KindNotReached, Detail: "nobody", Mend: "start one"}, 3, "interlok-ha: nobody\ninterlok-ha: hint: start one\n"},
		{&admin.Error{Kind: admin.KindAmbiguous, Detail: "two"}, 2, "interlok-ha: two\n"},
		{&admin.Error{Kind: admin.KindUsage, Detail: "odd"}, 2, "interlok-ha: odd\n"},
		{&admin.Error{Kind: admin.KindUnknown, Detail: "no such name"}, 1, "interlok-ha: no such name\n"},
		{&admin.Error{Kind: admin.KindRunning, Detail: "live"}, 1, "interlok-ha: live\n"},
		{errors.Join(errors.New("one"), errors.New("two")), 1, "interlok-ha: one\ninterlok-ha: two\n"},
	} {
		var stderr strings.Builder
		a := &app{stderr: &stderr}
		if got := a.fail(tt.err); got != tt.code || stderr.String() != tt.says {
			t.Errorf("%v: code %d and %q, want %d and %q", tt.err, got, stderr.String(), tt.code, tt.says)
		}
	}
}

func TestLogFormats(t *testing.T) {
	for _, tt := range []struct{ format, level, line string }{
		{"console", "info", `^\d\d:\d\d:\d\d\.\d{3} INF Started listener port=2710\n$`},
		{"json", "info", `^{"level":"info","port":2710,"time":"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}(Z|[+-]\d\d:\d\d)","message":"Started listener"}\n$`},
		{"console", "warn", `^$`},
		{"json", "error", `^$`},
	} {
		var stderr strings.Builder
		a := &app{stderr: &stderr, logFormat: tt.format, logLevel: tt.level}
		log := a.logger()
		log.Info().Int("port", 2710).Msg("Started listener")
		if !a.log.Flush(10 * time.Second) {
			t.Fatal("not flushed")
		}
		if got := stderr.String(); !regexp.MustCompile(tt.line).MatchString(got) {
			t.Errorf("%s %s: %q, want %s", tt.format, tt.level, got, tt.line)
		}
	}
}

// What a log line tells of others gives the terminal no orders.
func TestLogIsPrintable(t *testing.T) {
	const evil = "\x1b[31m\u009b2J\u202e\n"
	for _, format := range []string{"console", "json"} {
		var stderr strings.Builder
		a := &app{stderr: &stderr, logFormat: format, logLevel: "info"}
		log := a.logger()
		log.Warn().Str("peer", evil).Err(errors.New(evil)).Msg("said " + evil)
		if !a.log.Flush(10 * time.Second) {
			t.Fatal("not flushed")
		}
		line, whole := strings.CutSuffix(stderr.String(), "\n")
		if !whole || strings.Count(line, "u202e") != 3 || strings.ContainsFunc(line, func(r rune) bool { return !unicode.IsPrint(r) }) {
			t.Errorf("%s: %q", format, line)
		}
	}
}
