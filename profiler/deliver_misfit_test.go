package profiler_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestMisfitIsRecordedWithoutAnyPartOfTheResult(t *testing.T) {
	type (
		session[T any] struct {
			Ends T `json:"ends"`
		}
		login[T any] struct{ Sessions map[string][]session[T] }
		quoted       struct {
			Token string `json:",string"`
		}
	)
	const token = "Zq9.Zq9"

	for _, tt := range []struct {
		name, want    string
		before, after func(context.Context) error
	}{
		{
			"a key", "cannot unmarshal string into Go value of type int",
			charging(map[string]string{token: "soon"}), charging(map[string]int{}),
		},
		{
			"a key between fields", ".Sessions.ends of type int",
			charging(login[string]{map[string][]session[string]{token: {{"soon"}}}}), charging(login[int]{}),
		},
		{
			"a character of a value", "quoted.Token of type string",
			charging(map[string]string{"Token": token}), charging(quoted{}),
		},
	} {
		showRule(t, tt.name, func(r *rig) {
			r.inside(func(ctx context.Context) { r.equal(tt.before(ctx), nil) })
			r.contains(r.deliver(tt.after), "does not fit")

			for _, text := range []string{r.record().Error, r.log.String()} {
				r.contains(text, tt.want)
				if strings.Contains(text, "Z") {
					r.Errorf("got %q, want a text without any part of %q", text, token)
				}
			}
		})
	}
}

// The program may pass our error on in any way, so the error itself must have no value.
func TestErrorsAboutAResultQuoteNoValue(t *testing.T) {
	const secret = "91234"
	for _, tt := range []struct {
		name          string
		before, after func(context.Context) error
	}{
		{"a number", charging(91234.56), charging(0)},
		{"a time", charging(secret), charging(time.Time{})},
		{"an address", charging(secret), charging(netip.Addr{})},
		{"a key", charging(map[string]int{"x" + secret: 1}), charging(map[int]int{})},
		{"an invalid number", succeed, charging(json.Number("x" + secret))},
		{"a rounded number", succeed, charging(any(int64(9123400000000000001)))},
		{"no UTF-8", succeed, charging(secret + "\xfc")},
	} {
		showRule(t, tt.name, func(r *rig) {
			r.inside(func(ctx context.Context) { r.equal(tt.before(ctx), nil) })

			var got error
			_ = r.deliver(func(ctx context.Context) error {
				got = tt.after(ctx)
				return profiler.Permanent(got)
			})
			if text := fmt.Sprint(got, r.record().Error); got == nil || strings.Contains(text, secret) {
				r.Errorf("got %q, want an error without %s", text, secret)
			}
		})
	}
}
