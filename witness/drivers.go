package witness

import (
	"errors"
	"fmt"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/witness/schemes"
)

// A Driver creates one cluster's Store from a database URL. It does not connect yet.
type Driver func(url, cluster string) (Store, error)

var drivers = map[string]Driver{}

// Register makes Open use the driver d for URLs that begin with scheme, and makes the setting failover.witness accept
// these URLs. The package for each kind of database calls Register when it is imported.
func Register(scheme string, d Driver) {
	drivers[scheme] = d
	schemes.Add(scheme)
}

// ErrNoDriver is returned by Open if the program does not import the package for that kind of database.
var ErrNoDriver = errors.New("this program has no driver")

// Open returns the database at a URL as a Store for one cluster.
func Open(url, cluster string) (Store, error) {
	scheme, _, _ := strings.Cut(url, ":")
	if d := drivers[scheme]; d != nil {
		return d(url, cluster)
	}
	return nil, fmt.Errorf("%w for %s", ErrNoDriver, scheme)
}
