package cache

import "strings"

// isPart reports whether a key is that of a part of another entry; see Config.PartPrefix.
func (cfg *Config) isPart(key string) bool {
	return cfg.PartPrefix != "" && strings.HasPrefix(key, cfg.PartPrefix)
}

// CanDouble reports whether the entries in flight have the memory to grow to twice their size.
func (n *Named) CanDouble() bool {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	all := n.c.local.totals()
	if n.table().hasMessages() {
		return all.kept()+all.inFlight <= n.c.entryLimit
	}
	return 2*all.inFlight <= n.c.entryLimit
}
