package cache

import "bytes"

// combined returns an option that applies several options in their order. It skips those that are nil.
func combined(options ...func(*Config)) func(*Config) {
	return func(cfg *Config) {
		for _, option := range options {
			if option != nil {
				option(cfg)
			}
		}
	}
}

// asynchronousByDefault gives a test that has chosen no caches the default cache with puts that return at once, so
// that the test can write while its slaves stand still.
func asynchronousByDefault(cfg *Config) {
	if len(cfg.Caches) == 0 {
		cfg.Caches = []Spec{{Name: DefaultName, MaxEntries: 100_000, MessagesOnly: true, Eternal: true}}
	}
}

// withID replaces the random id of the instance.
func withID(id byte) func(*Config) { return func(cfg *Config) { cfg.Instance = InstanceID{id} } }

// withDefaultMemory gives the cache the memory that it has in production, in place of the least that is allowed.
func withDefaultMemory(cfg *Config) { cfg.MaxBytes = DefaultMaxBytes() }

// evicting permits the eviction of the user's entries from the default cache, by a limit that no test reaches.
func evicting(cfg *Config) {
	cfg.Caches = []Spec{{Name: DefaultName, MaxEntries: 1 << 30, Eternal: true}}
}

// evictingInLeastMemory is evicting with 6 MiB for entries.
func evictingInLeastMemory(cfg *Config) {
	evicting(cfg)
	cfg.MaxBytes = lowestMaxBytes
}

// keptBy is byQuorum with a disk, on which it commits if durable is true.
func keptBy(dir string, durable bool) func(*Config) {
	return func(cfg *Config) {
		durableIn(dir)(cfg)
		cfg.Durable = durable
	}
}

// keptIn makes the cache keep its copy in a directory.
func keptIn(dir string) func(*Config) { return func(cfg *Config) { cfg.Dir = dir } }

// doneWins is a configuration in which the value "done" replaces all others, except for "again" and "plain".
func doneWins(cfg *Config) {
	cfg.Format.WorkflowOf = func([]byte) []byte { return []byte("orders") }
	cfg.Format.Merge = func(current, diverged []byte) ([]byte, bool) {
		has := func(v string) bool { return string(current) == v || string(diverged) == v }
		if has("done") && !has("again") && !has("plain") {
			return []byte("done"), false
		}
		return nil, false
	}
}

// byQuorum makes the default cache synchronous, with commits by a quorum in memory.
func byQuorum(cfg *Config) {
	synchronous(cfg)
	cfg.Quorum = true
}

// durableIn is byQuorum with commits on disk.
func durableIn(dir string) func(*Config) {
	return func(cfg *Config) {
		byQuorum(cfg)
		cfg.Dir = dir
		cfg.Durable = true
	}
}

// synchronous makes the default cache synchronous.
func synchronous(cfg *Config) {
	cfg.Caches = []Spec{{Name: DefaultName, Eternal: true, Synchronous: true}}
}

// asMaps gives a cache maps with 6 MiB for entries.
func asMaps(noEviction bool) func(*Config) {
	return func(cfg *Config) {
		cfg.MaxBytes = lowestMaxBytes
		cfg.Caches = []Spec{{Name: DefaultName, MessagesOnly: true, Eternal: true}, {Name: "other", Eternal: true}}
		cfg.Maps = &Maps{Reserve: true, Evict: !noEviction}
		cfg.Format.ID = func(value []byte) []byte {
			if rest, ok := bytes.CutPrefix(value, []byte("message ")); ok {
				id, _, _ := bytes.Cut(rest, []byte(" "))
				return id
			}
			return nil
		}
	}
}

// blocking makes the default cache synchronous, and its puts wait while no slave is in sync.
func blocking(cfg *Config) {
	synchronous(cfg)
	cfg.WhenAlone = AloneBlock
}

// messagesApart limits the default cache to 2 entries and 20 messages. A value that begins with "message" is a message.
func messagesApart(cfg *Config) {
	cfg.Caches = []Spec{{Name: DefaultName, MaxEntries: 2, Eternal: true}}
	cfg.MaxMessages, cfg.MaxBytes = 20, lowestMaxBytes
	cfg.Format.WorkflowOf = func(value []byte) []byte {
		if bytes.HasPrefix(value, []byte("message")) {
			return []byte("orders")
		}
		return nil
	}
}

func afterDowngrade(cfg *Config) { cfg.Downgraded = true }

// withDurableCommits is durableIn for a cache that has its directory already.
func withDurableCommits(cfg *Config) { durableIn(cfg.Dir)(cfg) }

func withUnkeptCopy(cfg *Config) { cfg.Unkept = true }

// withDefaultSpec configures the default cache, as the only one.
func withDefaultSpec(spec Spec) func(*Config) {
	spec.Name = DefaultName
	return func(cfg *Config) { cfg.Caches = []Spec{spec} }
}

// withOtherCache adds a cache with the name "other", which is configured like the first one.
func withOtherCache(cfg *Config) {
	other := cfg.Caches[0]
	other.Name = "other"
	cfg.Caches = append(cfg.Caches, other)
}

func withLogOfOneMiB(cfg *Config) { cfg.RingBytes = 1 << 20 }

// withMaps gives an instance maps, a cache for the count of evictions, and a multiple of the least memory.
func withMaps(noEviction bool, times int64, dir string) func(*Config) {
	return func(cfg *Config) {
		asMaps(noEviction)(cfg)
		cfg.Maps.Internal, cfg.MaxBytes, cfg.Dir = "other", times*lowestMaxBytes, dir
	}
}

// withWorkflowPrefixes is a configuration in which a value that begins with "WORKFLOW:" is a message of that workflow.
func withWorkflowPrefixes(cfg *Config) {
	cfg.Format.WorkflowOf = func(value []byte) []byte {
		if workflow, _, ok := bytes.Cut(value, []byte(":")); ok {
			return workflow
		}
		return nil
	}
}
