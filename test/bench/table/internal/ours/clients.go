package main

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
)

// client calls the master as a script, an operator or the dashboard does.
type client struct {
	program, socket string
	http            *http.Client
}

func clientWorks(program, socket string) map[string]turn.Work {
	c := client{program, socket, turn.UnixClient(socket)}

	const entries = "/v1/cache/FAILOVER_CACHE/"
	shell := turn.Store{
		Put: func(key, value string) error {
			return c.curl(value, "", entries+key, "-X", "PUT", "--data-binary", "@-",
				"-H", "Content-Type: application/octet-stream")
		},
		Get: func(key, want string) error {
			return c.curl("", want, entries+key, "-H", "Accept: application/octet-stream")
		},
	}
	cli := turn.Store{
		Put: func(key, value string) error { return c.cli(value, "", "cache", "put", key) },
		Get: func(key, want string) error { return c.cli("", want, "cache", "get", key) },
	}

	backup := filepath.Join(os.TempDir(), "backup")
	show := "/v1/messages/show?brief=true&id="
	slow := "/v1/messages?slowerThanUs=1000"
	search := "/v1/messages?deep=true&search=" + url.QueryEscape(turn.Declined)
	return map[string]turn.Work{
		"shell/steps": turn.Repeated(c.steps),
		"shell/put":   shell.Puts,
		"shell/get":   shell.Gets,
		"cli/put":     cli.Puts,
		"cli/get":     cli.Gets,

		"cli/ls":     turn.Query(func(id string) error { return c.cli("", id, "messages", "ls") }),
		"cli/show":   turn.Query(func(id string) error { return c.cli("", id, "messages", "show", id) }),
		"cli/status": turn.Query(func(string) error { return c.cli("", "master", "status") }),
		"cli/export": turn.Query(func(id string) error { return c.cli("", id, "cache", "export") }),
		"cli/backup": turn.Query(func(string) error { return c.cli("", "saved", "backup", backup) }),
		"cli/search": turn.Query(func(string) error {
			return c.cli("", turn.Declined, "messages", "ls", "--search", turn.Declined)
		}),
		"cli/slow": turn.Query(func(string) error {
			return c.cli("", turn.StoredPrefix, "messages", "ls", "--slower-than", "1ms")
		}),

		"dashboard/ls":     turn.Query(func(id string) error { return c.get(id, "/v1/messages") }),
		"dashboard/search": turn.Query(func(string) error { return c.get(turn.Declined, search) }),
		"dashboard/slow":   turn.Query(func(string) error { return c.get(turn.StoredPrefix, slow) }),
		"dashboard/show":   turn.Query(func(id string) error { return c.get(id, show+id) }),
		"dashboard/counts": turn.Query(func(string) error { return c.get("orders", "/v1/messages/workflows?reuse=1") }),
		"dashboard/status": turn.Query(func(string) error { return c.get("master", "/v1/status") }),

		"dashboard/profile": turn.Query(func(string) error { return c.get("invoices", "/v1/profile") }),
		"dashboard/label": turn.Query(func(id string) error {
			return c.get(id, "/v1/messages?label=customer="+turn.CustomerOf(id))
		}),
		"cli/label": turn.Query(func(id string) error {
			return c.cli("", id, "messages", "ls", "--label", "customer="+turn.CustomerOf(id))
		}),
	}
}

func (c client) cli(input, want string, args ...string) error {
	return turn.Command(input, want, slices.Concat([]string{c.program}, args, []string{"--socket", c.socket})...)
}

func (c client) curl(input, want, path string, options ...string) error {
	words := []string{"curl", "-sS", "--fail-with-body", "--unix-socket", c.socket, "http://instance" + path}
	return turn.Command(input, want, append(words, options...)...)
}

// steps reports a message with so many producers. Like examples/steps-shell, it sends the end of a step together with
// the start of the next one.
func (c client) steps(id string, producers int) error {
	step := func(kind, name, phase string) string {
		return fmt.Sprintf(`{"id":%q,"kind":%q,"step":%q,"phase":%q}`, id, kind, name, phase)
	}
	report := func(first, second string) error {
		return c.curl("", "", "/v1/steps", "-H", "Content-Type: application/json", "-d", "["+first+","+second+"]")
	}

	pending := fmt.Sprintf(`{"id":%q,"kind":"workflow","step":"scripted","phase":"started","once":false}`, id)
	for range producers {
		if err := report(pending, step("producer", "send", "started")); err != nil {
			return err
		}
		pending = step("producer", "send", "completed")
	}
	return report(pending, step("workflow", "scripted", "completed"))
}

// get fails unless the answer of a route contains want.
func (c client) get(want, path string) error { return turn.Get(c.http, "http://instance"+path, want) }
