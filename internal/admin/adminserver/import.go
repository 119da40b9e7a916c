package adminserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
)

// parseCacheLine decodes a line of an export, and returns the raw key and value.
func parseCacheLine(l *admin.CacheLine, b []byte) (key string, value []byte, err error) {
	if bytes.HasPrefix(bytes.TrimSpace(b), []byte("[")) {
		return "", nil, admin.Usage("not an entry of an export: a JSON array begins here",
			"an export has one object on each line; jq -c '.[]' converts an array to that")
	}

	if err := json.Unmarshal(bytes.TrimSpace(b), l); err != nil {
		return "", nil, admin.Usage(fmt.Sprintf("not an entry of an export: %v", err), "")
	}
	hasAllFields := l.Cache != "" && l.Key != "" && l.Value != nil
	if !utf8.Valid(b) || !hasAllFields {
		return "", nil, admin.Usage("not an entry of an export: it needs cache, key and value, in UTF-8", "")
	}

	if key, err = admin.DecodeKey(l.Key, l.KeyEncoding); err != nil {
		return "", nil, err
	}
	text, err := admin.DecodeKey(*l.Value, l.Encoding)
	return key, []byte(text), err
}

// commitWait waits for the commit of a put. It is nil if there is nothing to wait for.
type commitWait = func(context.Context) error

// batchPutter is a [Caches] whose puts can share a commit.
type batchPutter interface {
	BeginPut(ctx context.Context, name, key string, value []byte, inFlight bool) (commitWait, error)
}

// importLines writes the entries from the lines of an export, and then waits for their commits. It stops at the first
// error, which contains the number of lines that were committed before.
func (a *api) importLines(w http.ResponseWriter, r *http.Request) (any, error) {
	var params flag.FlagSet
	name := params.String("cache", "", "")
	timeout, b, err := apihttp.ReadWriteRequest(w, r, &params, maxImportBody)
	if err != nil {
		return nil, err
	}

	var waits []commitWait
	for line := range bytes.Lines(b) {
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		var wait commitWait
		if wait, err = a.importLine(r.Context(), *name, line, timeout); err != nil {
			break
		}
		waits = append(waits, wait)
	}

	n, uncommitted := awaitCommits(r.Context(), waits, timeout)
	if err = cmp.Or(uncommitted, err); err != nil {
		return nil, apihttp.Partial(err, n)
	}
	return admin.Imported{Written: n}, nil
}

// importLine writes one line of an export to the cache into, or to the one that the line names if into is empty. It
// returns the wait for the commit.
func (a *api) importLine(ctx context.Context, into string, line []byte, timeout time.Duration) (commitWait, error) {
	var l admin.CacheLine
	key, value, err := parseCacheLine(&l, line)
	into = cmp.Or(into, l.Cache)
	if err != nil || (l.IfAbsent && a.wouldReplace(into, key, value)) {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if c, ok := a.Caches.(batchPutter); ok {
		return c.BeginPut(ctx, into, key, value, l.InFlight)
	}
	return nil, a.Caches.Put(ctx, into, key, value, l.InFlight)
}

func (a *api) wouldReplace(name, key string, value []byte) bool {
	if maps, ok := a.Caches.(replaceChecker); ok {
		return maps.Replaces(name, key, value)
	}
	_, _, missing := a.Caches.Get(name, key, false)
	return missing == nil
}

// awaitCommits waits for the commits in order. It returns the first error, and the number of puts that were committed
// before it. After an error, the remaining waits time out at once.
func awaitCommits(ctx context.Context, waits []commitWait, timeout time.Duration) (committed int, err error) {
	for _, wait := range waits {
		if wait != nil {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			err = cmp.Or(err, wait(ctx))
			cancel()
		}

		if err != nil {
			timeout = 0
		} else {
			committed++
		}
	}
	return committed, err
}
