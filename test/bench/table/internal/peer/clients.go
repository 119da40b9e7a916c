package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
)

const (
	list   = "SELECT *, (SELECT count(*) FROM messages) FROM messages ORDER BY changed DESC LIMIT 100"
	show   = "SELECT * FROM messages WHERE id = $1"
	totals = "SELECT workflow, state, count(*) FROM messages GROUP BY 1, 2"
	status = "SELECT * FROM pg_stat_replication"
	search = `SELECT *, count(*) OVER () FROM messages WHERE concat_ws(' ', id, workflow, error) ILIKE '%' || $1 || '%'
		ORDER BY changed DESC LIMIT 100`
	slow = `SELECT *, (SELECT count(*) FROM messages WHERE took >= '1 ms') FROM messages WHERE took >= '1 ms'
		ORDER BY took DESC LIMIT 100`
)

// clientWorks has psql in place of curl and our command line, and a query behind an HTTP server in place of a route of
// the dashboard. The server listens on a Unix socket, as our instance does.
func (in inbox) clientWorks(socket net.Listener) map[string]turn.Work {
	server := httptest.NewUnstartedServer(http.HandlerFunc(in.answer))
	server.Listener = socket
	server.Start() // It ends with the program.

	client := turn.UnixClient(socket.Addr().String())
	route := func(want, name, arg string) error {
		return turn.Get(client, "http://inbox/"+name+"?"+url.QueryEscape(arg), want)
	}

	store := turn.Store{
		Put: func(key, value string) error { return in.psql("INSERT 0 1", put, key, value) },
		Get: func(key, want string) error { return in.psql(want, get, key) },
	}

	backup := filepath.Join(os.TempDir(), "backup")
	return map[string]turn.Work{
		"shell/steps": turn.Repeated(in.steps),
		"shell/put":   store.Puts,
		"shell/get":   store.Gets,
		"cli/put":     store.Puts,
		"cli/get":     store.Gets,

		"cli/ls":     turn.Query(func(id string) error { return in.psql(id, list) }),
		"cli/search": turn.Query(func(string) error { return in.psql(turn.Declined, search, turn.Declined) }),
		"cli/slow":   turn.Query(func(string) error { return in.psql(turn.StoredPrefix, slow) }),
		"cli/show":   turn.Query(func(id string) error { return in.psql(id, show, id) }),
		"cli/status": turn.Query(func(string) error { return in.psql("quorum", status) }),
		"cli/export": turn.Query(func(id string) error {
			return in.psql(id, "COPY (SELECT to_json(messages) FROM messages) TO STDOUT")
		}),
		"cli/backup": turn.Query(func(string) error {
			return turn.Command("", "", "pg_dump", "--table=messages", "--file="+backup, in.url)
		}),

		"dashboard/ls":     turn.Query(func(id string) error { return route(id, "ls", "") }),
		"dashboard/search": turn.Query(func(string) error { return route(turn.Declined, "search", turn.Declined) }),
		"dashboard/slow":   turn.Query(func(string) error { return route(turn.StoredPrefix, "slow", "") }),
		"dashboard/show":   turn.Query(func(id string) error { return route(id, "show", id) }),
		"dashboard/counts": turn.Query(func(string) error { return route("orders", "counts", "") }),
		"dashboard/status": turn.Query(func(string) error { return route("quorum", "status", "") }),

		"dashboard/profile": turn.Query(func(string) error { return route("invoices", "profile", "") }),
		"dashboard/label":   turn.Query(func(id string) error { return route(id, "label", turn.CustomerOf(id)) }),
		"cli/label":         turn.Query(func(id string) error { return in.psql(id, byLabel, turn.CustomerOf(id)) }),
	}
}

// psql runs a statement whose arguments have no quotes.
func (in inbox) psql(want, statement string, args ...any) error {
	for i, arg := range args {
		statement = strings.ReplaceAll(statement, fmt.Sprint("$", i+1), fmt.Sprint("'", arg, "'"))
	}
	return turn.Command(statement, want, "psql", "-AXt", "-v", "ON_ERROR_STOP=1", in.url)
}

func (in inbox) steps(id string, producers int) error {
	err := in.psql("INSERT 0 1", begin, id)
	for n := 1; n <= producers && err == nil; n++ {
		err = in.psql("UPDATE 1", endEffect, id, n, turn.Receipt, n == producers)
	}
	return err
}

// routes has the query of each path.
var routes = map[string]string{
	"/ls":      list,
	"/search":  search,
	"/slow":    slow,
	"/show":    show,
	"/counts":  totals,
	"/status":  status,
	"/label":   byLabel,
	"/profile": profile,
}

// answer sends the rows of a route's query as JSON. What follows the question mark is the query's argument.
func (in inbox) answer(w http.ResponseWriter, r *http.Request) {
	var args []any
	if arg, _ := url.QueryUnescape(r.URL.RawQuery); arg != "" { // A missing argument fails the query.
		args = append(args, arg)
	}

	var rows []byte
	query := "SELECT json_agg(q) FROM (" + routes[r.URL.Path] + ") q"
	if err := in.db.QueryRow(r.Context(), query, args...).Scan(&rows); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_, _ = w.Write(rows) // The client checks the answer.
}
