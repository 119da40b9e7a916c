package ha

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/setting"
)

// Config has the settings for [Join]. A field that is set takes precedence over the environment.
type Config struct {
	// Cluster is a name that all instances share. Name is the name of this instance; if it is empty,
	// the host name is used.
	Cluster, Name string
	// Addr is the address at which the other instances reach this program's HTTP server, such as
	// 192.0.2.1:8080 or https://a.example:8443. Only OnMaster needs it.
	Addr string

	// Quorum is how many instances a master needs, itself included: 2 of three, 3 of five. It has to be the same
	// on all instances. With 0, each side of a split network has a master. Peers need a quorum, unless Set declines
	// it with "failover.quorum=0".
	Quorum int
	// Peers are the hosts of the other instances, for networks without multicast. The list may include this one.
	// Leave the port out: it is that of the heartbeats (failover.port), not that of Addr.
	Peers []string
	// KeyFile is a file with the key that all instances share: 32 random bytes in base64, which only the owner can
	// read. Without a key, anyone on the network can take part. So Quorum and Peers need one, unless the cluster
	// stays on loopback, or Set declines it with "failover.key=none".
	KeyFile string
	// Lease is how long a silent master keeps its role; 0 means five seconds. A shorter lease gives a faster
	// takeover, but a master whose process pauses for that long is replaced too. It has to be the same on all
	// instances.
	Lease time.Duration

	// Maps are the names of up to 62 additional maps. They have to be the same on all instances. See
	// [Cluster.Map].
	Maps []string
	// Evict is for maps that serve as a cache: when they are full, a write evicts the entries that were not used for
	// longest. By default it fails with [ErrFull]. Set it on all instances or on none.
	Evict bool
	// Work is an optional function that is called each time this instance becomes master. It has to return
	// when its context ends, which happens when mastership ends or a handover begins. Deliver messages here, with
	// m.Profiler(), as the package comment shows.
	//
	// If Work returns nil while this instance is still master, the instance leaves the cluster. If it returns
	// an error, Work is called again once the running jobs have returned. No job or request begins until then.
	Work func(ctx context.Context, m *instance.Master) error
	// Workflows are run by the master, and resumed by the next one. All instances need the same. See package flow.
	Workflows []flow.Definition
	// Log receives the log of this instance. Nil means slog.Default().
	Log *slog.Logger
	// Set lists any other settings, each as KEY=VALUE, such as failover.state.dir=/data. Settings can also be
	// environment variables, such as INTERLOK_HA_FAILOVER_STATE_DIR=/data. Join fails if Set contradicts a field.
	Set []string
}

// defaults removes the limit on the number of entries. It is put before the real environment, so that the user's own
// settings override it.
var defaults = []string{
	"INTERLOK_HA_FAILOVER_CACHE_MAX_ENTRIES=0",
}

// Config.Lease is divided into leaseBeats heartbeat intervals. An interval has to be between 10 ms and an hour, which
// gives the shortest and the longest lease.
const (
	leaseBeats = 5
	minLease   = leaseBeats * 10 * time.Millisecond
	maxLease   = leaseBeats * time.Hour
)

// internalCache names the cache that has the master's address, and counts the entries which the maps have evicted. No
// map may have that name.
const internalCache = "ha"

// These constants limit the number of Config.Maps, and the length of their names.
const (
	maxMaps    = cache.MaxCaches - 2 // the default map and internalCache are caches too
	maxMapName = 255
)

// field pairs a field of Config with a setting that the field stands for.
type field struct{ name, key, value string }

// isContradictedBy reports whether an element of Config.Set gives the field's setting another value.
func (f field) isContradictedBy(set string) bool {
	key, value, _ := strings.Cut(set, "=")
	return strings.TrimSpace(key) == f.key && strings.TrimSpace(value) != f.value
}

// fields returns the settings of the fields that are set.
func (cfg *Config) fields() (all []field) {
	add := func(set bool, name, key, value string) {
		if set {
			all = append(all, field{"Config." + name, key, value})
		}
	}

	add(cfg.Cluster != "", "Cluster", "failover.cluster", cfg.Cluster)
	add(cfg.Name != "", "Name", "failover.name", cfg.Name)
	add(cfg.Quorum != 0, "Quorum", "failover.quorum", strconv.Itoa(cfg.Quorum))
	add(len(cfg.Peers) > 0, "Peers", "failover.peers", strings.Join(cfg.Peers, ";"))
	add(cfg.KeyFile != "", "KeyFile", "failover.key.file", cfg.KeyFile)
	add(cfg.Lease != 0, "Lease", "failover.delay", fmt.Sprint(cfg.Lease.Milliseconds()/leaseBeats))
	add(cfg.Lease != 0, "Lease", "failover.retries", fmt.Sprint(leaseBeats))
	return all
}

// validate reports the errors that package config cannot see.
func (cfg *Config) validate() error {
	var errs []error
	refuse := func(when bool, format string, args ...any) {
		if when {
			errs = append(errs, fmt.Errorf("ha: "+format, args...))
		}
	}

	if err := flow.Check(cfg.Workflows); len(cfg.Workflows) > 0 {
		refuse(err != nil, "Config.Workflows: %w", err)
	}

	own, err := parseAddr(cfg.Addr)
	if cfg.Addr != "" {
		errs = append(errs, err)
	}

	for i, name := range cfg.Maps {
		isReserved := name == internalCache || name == cache.DefaultName
		refuse(name == "" || isReserved || slices.Contains(cfg.Maps[:i], name),
			"Config.Maps: the name %q is empty, reserved or there twice; choose another", name)
		refuse(len(name) > maxMapName, "Config.Maps: the name %.20q... has more than %d bytes; choose a shorter one",
			name, maxMapName)
	}
	refuse(len(cfg.Maps) > maxMaps, "Config.Maps: %d maps are more than %d; let some share a map, with a prefix in "+
		"their keys", len(cfg.Maps), maxMaps)

	refuse(cfg.Lease != 0 && cfg.Lease < minLease,
		"Config.Lease: %v is less than %v; write a duration such as time.Second", cfg.Lease, minLease)
	refuse(cfg.Lease > maxLease, "Config.Lease: %v is more than %v; write a duration such as time.Second",
		cfg.Lease, maxLease)

	for _, peer := range cfg.Peers {
		refuse(err == nil && strings.HasSuffix(peer, ":"+own.Port()),
			"Config.Peers: %q has the port of the HTTP server; write the host alone", peer)
	}

	for _, f := range cfg.fields() {
		refuse(slices.ContainsFunc(cfg.Set, f.isContradictedBy),
			"Config.Set: %s is also set by %s; keep one of the two", f.key, f.name)
	}
	return errors.Join(errs...)
}

// load returns the settings of the instance, from the fields of cfg, Config.Set and the environment.
func (cfg *Config) load(environ []string) (*config.Settings, error) {
	set := slices.Clone(cfg.Set)
	for _, f := range cfg.fields() {
		set = append(set, f.key+"="+f.value)
	}

	host, _ := os.Hostname() // if the host name is not known, Load requires a name
	s, err := config.Load(config.Source{
		Environ:  environ,
		Sets:     set,
		Hostname: host,
		Root:     os.Geteuid() == 0,
		Home:     config.Home,
	})
	if err != nil {
		return nil, err
	}

	for i, warning := range s.Warnings {
		s.Warnings[i].Place, s.Warnings[i].Key = cfg.fieldOf(warning.Place, warning.Key)
	}

	if own, err := parseAddr(cfg.Addr); err == nil && own.Port() == "0" { // harmless for an instance that is alone
		s.Warnings = append(s.Warnings, setting.Warning{
			Place: "Config.Addr",
			Text:  "no request can be forwarded to port 0; listen first, and write the address of the listener",
		})
	}

	like := s.Cache.Caches[0] // the default cache; all maps get its settings
	for _, name := range append([]string{internalCache}, cfg.Maps...) {
		like.Name = name
		s.Cache.Caches = append(s.Cache.Caches, like)
	}
	return s, nil
}

// fieldOf returns the place and the key of a setting as the program knows them. A program has no flag --set, so that
// place becomes the field of Config. The key is empty if the field has only that setting.
func (cfg *Config) fieldOf(place, key string) (shownPlace, shownKey string) {
	if place != "--set" {
		return place, key
	}

	for _, f := range cfg.fields() {
		if f.key == key {
			return f.name, ""
		}
	}
	return "Config.Set", key
}

// explain rewrites a configuration error so that it names the field of Config that the user has to fix.
func (cfg *Config) explain(err error) error {
	if errors.Is(err, ErrRunning) {
		return fmt.Errorf("ha: Config.Name: %q %w; choose another name", cfg.Name, ErrRunning)
	}

	faults, _ := errors.AsType[config.Faults](err)
	for i, fault := range faults {
		faults[i].Place, faults[i].Key = cfg.fieldOf(fault.Place, fault.Key)
	}
	return fmt.Errorf("ha: %w", err)
}
