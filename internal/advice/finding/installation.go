package finding

import (
	"fmt"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// EachMachine is the place of a command that must not run on all machines at once.
const EachMachine = "each machine, one at a time"

// Installation describes how an instance is configured and started, so that a remedy fits it. The other instances of
// its cluster are assumed to be installed alike.
type Installation struct {
	// Origin returns where a setting has come from, as `config show` prints it. It may be nil.
	Origin func(key string) string
	// Retries is the value of failover.retries.
	Retries int
	// File is the absolute path of the settings, or empty if they have no file.
	File string
	// IsLibrary says that the instance is a program that uses package ha.
	IsLibrary bool
	// IsUnpackaged says that the package's service does not run this instance, so systemctl would not reach it.
	IsUnpackaged bool
	// CacheBytes is the value of failover.cache.max.bytes that is in effect.
	CacheBytes int64
	// MaxInFlight is the value of failover.cache.max.in.flight.
	MaxInFlight int
}

// libraryFields has the settings for which ha.Config has a field.
var libraryFields = map[string]string{
	"failover.cluster":  "ha.Config.Cluster",
	"failover.key.file": "ha.Config.KeyFile",
	"failover.name":     "ha.Config.Name",
	"failover.peers":    "ha.Config.Peers",
	"failover.quorum":   "ha.Config.Quorum",
}

// fromFlag is the origin of a setting from the command line, or from the source of a Go program.
const fromFlag = "--set"

// Phrase is a part of a sentence that is only built if its finding is printed.
type Phrase func() string

// String builds the phrase.
func (p Phrase) String() string { return p() }

// Setting names a setting, and the place in which to change it.
func (in *Installation) Setting(key string) Phrase {
	return func() string {
		name, place := in.locate(key)
		return name + " in " + place
	}
}

// Value names a setting with its new value, and the place in which to change it.
func (in *Installation) Value(key string, value any) Phrase {
	return func() string {
		name, place := in.locate(key)
		return fmt.Sprintf("%s = %v in %s", name, value, place)
	}
}

// Delay is like Value for failover.delay. A program that sets ha.Config.Lease can only change that field.
func (in *Installation) Delay(delay time.Duration) Phrase {
	if !in.HasLeaseField() {
		return in.Value("failover.delay", delay)
	}
	return func() string {
		return fmt.Sprintf("ha.Config.Lease = %d * time.Millisecond in the program", leaseBeats*delay.Milliseconds())
	}
}

// leaseBeats is the value that ha.Config.Lease gives to failover.retries.
const leaseBeats = 5

// HasLeaseField reports whether the program has set the lease as ha.Config.Lease does.
func (in *Installation) HasLeaseField() bool {
	setsBoth := in.origin("failover.delay") == fromFlag && in.origin("failover.retries") == fromFlag
	return in.IsLibrary && setsBoth && in.Retries == leaseBeats
}

func (in *Installation) origin(key string) string {
	if in.Origin == nil {
		return ""
	}
	return in.Origin(key)
}

// locate returns the name and the place under which a change of a setting takes effect. A flag or a variable would
// override an edit of the file.
func (in *Installation) locate(key string) (name, place string) {
	origin := in.origin(key)
	if variable, ok := strings.CutPrefix(origin, "environment "); ok {
		return variable, "the instance's environment"
	}

	switch {
	case in.IsLibrary && libraryFields[key] != "":
		return libraryFields[key], "the program"
	case in.IsLibrary:
		return key, "the program's ha.Config.Set"
	case origin == fromFlag:
		return key, "the instance's start options"
	case in.File == "":
		return key, "the instance's settings"
	}
	return key, in.File
}

// Control adds a call of systemctl for the instance's service to the last remedy, if there is such a service.
func (in *Installation) Control(on string, verb shell.Literal) Part {
	return func(d *Draft) { d.If(!in.IsUnpackaged).Run(on, shell.Service(verb)) }
}

// Restart adds the remedy that puts a changed setting or a new release into effect.
func (in *Installation) Restart(on string) Part {
	return func(d *Draft) {
		d.If(in.IsUnpackaged).Remedy("Then restart the instance on %s.", on)
		d.If(!in.IsUnpackaged).Remedy("Then restart the instance.")
		d.Risk("On the master, that interrupts the service briefly.").
			With(in.Control(on, "restart"))
	}
}

// DoubleCache adds the remedies for a cache that has too little memory.
func (in *Installation) DoubleCache(d *Draft) {
	d.Remedy("To double the cache's memory, set %v on each machine.", in.CacheSize(2*in.CacheBytes)).
		With(in.Restart(EachMachine))
}

// CacheSize is like Value for failover.cache.max.bytes. It rounds up to the least valid value, and to whole MiB.
func (in *Installation) CacheSize(bytes int64) Phrase {
	const mib, least = 1 << 20, 16
	return in.Value("failover.cache.max.bytes", fmt.Sprintf("%dM", max(least, (bytes+mib-1)/mib)))
}
