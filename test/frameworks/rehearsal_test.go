package frameworks

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"testing"

	"github.com/go-chi/chi/v5"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// till charges and ships, and counts its runs and its effects.
type till struct{ runs, effects int }

func (s *till) fulfil(ctx context.Context) error {
	s.runs++
	for _, name := range []string{"charge", "ship"} {
		act := func(context.Context, string) (any, error) { s.effects++; return nil, nil }
		if _, err := profiler.Effect(ctx, name, "", act); err != nil {
			return err
		}
	}
	return nil
}

// behind returns a hook that runs the effects behind the given one. An interrupted run writes a response of its own.
func (s *till) behind(first hook) hook {
	return func(next http.Handler) http.Handler {
		return first(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Add("Till", r.Header.Get("Idempotency-Key"))
			r.Header.Del("Idempotency-Key")
			if err := s.fulfil(r.Context()); err != nil {
				http.Error(w, err.Error(), http.StatusBadGateway)
				return
			}
			next.ServeHTTP(w, r)
		}))
	}
}

func TestCallerGetsTheSameWithAndWithoutARehearsal(t *testing.T) {
	each(t, func(t *testing.T, s setup) {
		open := func(p *profiler.Profiler, shop *till) func(string) answer {
			once := shop.behind(middlewareOf(p))
			if s.inside {
				return serve(t, routers[s.framework](once, func() {}))
			}
			return serve(t, once(routers[s.framework](none, func() {})))
		}

		var logged strings.Builder
		defer log.SetOutput(log.Writer())
		log.SetOutput(&logged)

		var plain, rehearsed till
		p, _ := profilertest.New(t)
		postPlain := open(p, &plain)
		postRehearsed := open(profilertest.Rehearse(t), &rehearsed)
		for scenario := range scenarios {
			for _, try := range []string{"first", "second"} {
				if got, want := postRehearsed(scenario), postPlain(scenario); got != want {
					t.Errorf("%s: the %s answer is\n%+v, want\n%+v", scenario, try, got, want)
				}
			}
		}

		if rehearsed.effects != plain.effects {
			t.Errorf("%d effects have run, want %d", rehearsed.effects, plain.effects)
		}

		isLeftOut := s.framework == "Gin" && s.inside
		warnings := strings.Count(logged.String(), "not rehearsed: Gin")
		if isLeftOut != (rehearsed.runs == plain.runs) || isLeftOut != (warnings == 1) {
			t.Errorf("the rehearsal has %d runs for %d, and has logged:\n%s", rehearsed.runs, plain.runs, &logged)
		}
	})
}

func TestRehearsalFindsTheSubroutersOfChiAgain(t *testing.T) {
	for name, mount := range map[string]func(root chi.Router, once hook, orders func(chi.Router)){
		"Use above Route": func(root chi.Router, once hook, orders func(chi.Router)) {
			root.Use(once)
			root.Route("/{shop}", orders)
		},
		"With above Route": func(root chi.Router, once hook, orders func(chi.Router)) {
			root.With(once).Route("/{shop}", orders)
		},
		"Use between two of Route": func(root chi.Router, once hook, orders func(chi.Router)) {
			root.Route("/{shop}", func(shop chi.Router) {
				shop.Use(once)
				shop.Route("/", orders)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			var shop till
			order := func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				err := shop.fulfil(r.Context())
				pattern := chi.RouteContext(r.Context()).RoutePattern()
				_, _ = fmt.Fprintln(w, pattern, chi.URLParam(r, "shop"), r.PathValue("id"), string(body), err)
			}

			root := chi.NewRouter()
			once := middlewareOf(profilertest.Rehearse(t))
			mount(root, once, func(r chi.Router) { r.Post("/orders/{id}", order) })

			const want = "/{shop}/orders/{id} north 17 cheese <nil>\n"
			if got := serve(t, root)("north/orders/17"); !strings.HasPrefix(got.body, want) || shop.runs != 3 {
				t.Errorf("got %+v after %d runs, want the body %q after 3", got, shop.runs, want)
			}
		})
	}
}
