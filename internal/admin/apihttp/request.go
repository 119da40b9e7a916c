package apihttp

import (
	"encoding/json/v2"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// DefaultTimeout is the default timeout of a write, which waits for free space in the cache and for the slaves.
const DefaultTimeout = 5 * time.Second

// ReadQuery parses the parameters of the URL into params. An unknown parameter is an error, because a
// misspelt filter would otherwise return all entries.
func ReadQuery(r *http.Request, params *flag.FlagSet) error {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return admin.Usage(fmt.Sprintf("cannot parse the query string: %v", err), "")
	}

	for name, given := range values {
		if params.Lookup(name) == nil || len(given) > 1 {
			return Unsupported(fmt.Sprintf("the parameter %q is not known here, or is given twice", name),
				"/v1/openapi.json has all parameters")
		}
		if err := params.Set(name, given[0]); err != nil {
			return admin.Usage(fmt.Sprintf("the parameter %s=%q is not valid: %v", name, given[0], err), "")
		}
	}
	return nil
}

// IntParam adds an integer query parameter to params. Valid values are in the range [1, most].
func IntParam[T int | int64](params *flag.FlagSet, n *T, name string, most T) {
	params.Func(name, "", func(text string) error {
		v, err := strconv.ParseInt(text, 10, 64)
		if err != nil || v < 1 || v > int64(most) {
			return fmt.Errorf("expected a number from 1 to %d", most)
		}
		*n = T(v)
		return nil
	})
}

// ReadWriteRequest parses the query and reads the body of a request that writes to the cache. The returned
// timeout limits the wait for free cache space and for replication.
func ReadWriteRequest(
	w http.ResponseWriter, r *http.Request, params *flag.FlagSet, most int64,
) (timeout time.Duration, body []byte, err error) {
	ms := DefaultTimeout.Milliseconds()
	IntParam(params, &ms, "timeoutMs", math.MaxInt64)
	if err = ReadQuery(r, params); err == nil {
		body, err = ReadAll(w, r, most)
	}
	return CappedMillis(ms), body, err
}

// ReadAll reads the request body, and fails if the body exceeds the given number of bytes.
// After an error, it also returns the part that it has read.
func ReadAll(w http.ResponseWriter, r *http.Request, most int64) ([]byte, error) {
	b, err := io.ReadAll(http.MaxBytesReader(w, r.Body, most))
	if err != nil {
		w.Header().Set("Connection", "close") // ends the connection, because the rest of the body has not been read

		if errors.Is(err, os.ErrDeadlineExceeded) {
			return b, &admin.Error{Kind: admin.KindSlow, Detail: "the body did not arrive in time"}
		}
		if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
			return b, &admin.Error{
				Kind:   admin.KindTooLarge,
				Detail: fmt.Sprintf("the body has more than %d bytes", most),
			}
		}
		return b, admin.Usage(fmt.Sprintf("read the body: %v", err), "")
	}
	return b, nil
}

// CappedMillis converts n milliseconds to a Duration of at most one day.
func CappedMillis(n int64) time.Duration {
	return time.Duration(min(n, 24*60*60*1000)) * time.Millisecond
}

// Unsupported returns the error for a parameter or a field that the instance does not know.
func Unsupported(detail, mend string) error {
	return &admin.Error{Kind: admin.KindUsage, Detail: detail, Mend: mend, State: admin.StateUnsupported}
}

// BadBody returns the error for a body that package json has rejected.
func BadBody(err error) error {
	why := strings.TrimPrefix(err.Error(), "json: ")
	detail := "the body is not the JSON expected here: " + why

	// Version 1 of package json has no type for this error.
	if errors.Is(err, json.ErrUnknownName) || strings.HasPrefix(why, "unknown field") {
		return Unsupported(detail, "")
	}
	return admin.Usage(detail, "")
}
