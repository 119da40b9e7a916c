package profiler_test

import (
	"context"
	"strings"
	"testing"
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
