package config

import (
	"cmp"
	"math"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ehcache is a parser for ehcache.xml (Ehcache 1 or 2). It deletes each attribute and element that it
// understands from the XML tree, and reports the rest in one warning.
type ehcache struct {
	*loader
	file    string
	names   map[string]bool // names of the caches in the file
	heap    float64         // sum of the memory limits of single caches, in bytes
	ignored []string        // attributes and elements that have no effect here
}

// ignoredSilently lists the attributes and elements of an ehcache.xml that are ignored without a warning. Some request
// behaviour that our caches have anyway. The rest configure features that do not exist here, such as disk storage,
// off-heap memory and transactions.
var ignoredSilently = strings.Fields(`
	name updateCheck monitoring dynamicConfig defaultTransactionTimeoutInSeconds diskStore sizeOfPolicy
	transactionManagerLookup cacheManagerEventListenerFactory terracottaConfig managementRESTService defaultCache
	cacheLoaderTimeoutMillis clearOnFlush copyOnRead copyOnWrite diskAccessStripes diskExpiryThreadIntervalSeconds
	diskPersistent=false diskSpoolBufferSizeMB logging maxBytesLocalDisk maxBytesLocalHeap=0 maxBytesLocalOffHeap
	maxElementsOnDisk maxEntriesInCache maxEntriesLocalDisk maxMemoryOffHeap memoryStoreEvictionPolicy=LRU
	overflowToDisk=false overflowToOffHeap=false statistics transactionalMode=off
	bootstrapCacheLoaderFactory cacheExceptionHandlerFactory copyStrategy elementValueComparator searchable
	hostName remoteObjectPort replicatePutsViaCopy replicateUpdatesViaCopy asynchronousReplicationIntervalMillis
	asynchronousReplicationMaximumBatchSize`)

// readEhcache applies the settings in an Ehcache file. A failover.cache.* key overrides the attribute with
// the same meaning.
func (l *loader) readEhcache(file string, b []byte) {
	roots, line, bad := parseXML(b)
	if bad == nil && (len(roots) != 1 || roots[0].name != "ehcache") {
		bad = complain("name a file of Ehcache 1 or 2", "it is not one <ehcache> with all other elements in it")
	}
	if bad != nil {
		l.fault(file+":"+strconv.Itoa(line), "", bad)
		return
	}

	x := &ehcache{loader: l, file: file, names: make(map[string]bool)}
	root := roots[0]
	x.readProvider(x.takeFactory(root, "cacheManagerPeerProviderFactory"))
	x.readListener(x.takeFactory(root, "cacheManagerPeerListenerFactory"))

	root.children = slices.DeleteFunc(root.children, func(e *element) bool {
		if e.name == "cache" {
			x.readCache(e)
		}
		return e.name == "cache"
	})

	// The overall memory limit defaults to the sum of the per-cache limits. Limits given as percentages are
	// ignored, because they refer to the Java heap.
	if root.attrs[maxHeap] == "" && x.heap > 0 {
		root.attrs[maxHeap] = strconv.FormatFloat(x.heap, 'f', 0, 64)
	}
	if n, ok := parseSize(root.attrs[maxHeap]); ok && n >= minCacheBytes {
		x.setKey(l, root, maxHeap, cacheBytes)
	}

	x.collectIgnored(root)
	if len(x.names) > 0 && !x.names[failoverCache] {
		l.warnAt(file, "", "no cache is called %s; it is added, with the values of the failover.cache.* keys",
			failoverCache)
	}

	slices.Sort(x.ignored)
	if len(x.ignored) > 0 {
		idle := slices.Compact(x.ignored)
		l.warnAt(file, "", "without effect here: %s", strings.Join(idle[:min(len(idle), 50)], ", "))
	}
}

// maxHeap is the attribute that limits the memory of one cache or, in <ehcache>, of all caches together.
const maxHeap = "maxBytesLocalHeap"

// missingSeparator matches a line end between two properties that have no comma between them.
var missingSeparator = regexp.MustCompile(`\n\s*([\w.]+\s*=)`)

// takeFactory returns the options of an RMI factory, as the attributes of an element. For example,
// properties="a=1, b=2" becomes the attributes a and b. Without such a factory, the element is empty.
//
// It removes all RMI factories with the given element name from parent, and uses the last one.
func (x *ehcache) takeFactory(parent *element, name string) *element {
	e := new(element)
	parent.children = slices.DeleteFunc(parent.children, func(kid *element) bool {
		class := kid.attrs["class"]
		known := kid.name == name && (class == "" || strings.Contains(class, "RMICache"))
		if known {
			e = kid
		}
		return known
	})

	separator := cmp.Or(e.attrs["propertySeparator"], ",")
	list := missingSeparator.ReplaceAllString(e.attrs["properties"], separator+"$1")
	var lines []string
	for item := range strings.SplitSeq(list, separator) {
		lines = append(lines, strings.Join(strings.Fields(item), " "))
	}

	props := parseProperties(strings.Join(lines, "\n"))

	e.attrs = make(map[string]string)
	for _, p := range props {
		if p.value != "" {
			e.attrs[p.key] = p.value
		}
	}

	// Only the first error is reported, because all properties are in the same attribute.
	if i := slices.IndexFunc(props, func(p property) bool { return p.bad != nil }); i >= 0 {
		x.faultIn(e, "properties", props[i].bad)
	}
	return e
}

// faultIn records an error in the named attribute of e, with its line in the file.
func (x *ehcache) faultIn(e *element, name string, bad *Fault) {
	x.fault(x.file+":"+e.lineOf(name), name, bad)
}

// set removes the named XML attribute from e, and passes its value to k.set, which parses and stores it.
func (x *ehcache) set(e *element, name string, k kind) {
	v, ok := e.attrs[name]
	if !ok {
		return
	}

	delete(e.attrs, name)
	v = strings.TrimSpace(v)
	var bad *Fault
	if variable := variablePattern.FindString(v); variable != "" { // Ehcache in Java would insert a system property
		bad = complain("write the value itself", "%s is not expanded", quote(variable))
	} else if _, err := strconv.Atoi(v); err != nil && strings.HasPrefix(k.name, "duration") {
		bad = complain("write a number without a unit", "%s is not a whole number", quote(v))
	} else {
		bad = k.set(v)
	}
	if bad != nil {
		x.faultIn(e, name, bad)
	}
}

// setKey sets a failover.cache.* key from the named XML attribute, unless the key is already set.
func (x *ehcache) setKey(l *loader, e *element, name, key string) {
	v, ok := e.attrs[name]
	if !ok || l.has(key) {
		delete(e.attrs, name)
		return
	}

	x.set(e, name, l.key(key).kind)
	l.given[key] = given{place: x.file + ":" + e.lineOf(name), written: name, value: strings.TrimSpace(v)}
}

// collectIgnored adds the element's remaining attributes and children to the warning about ignored settings.
func (x *ehcache) collectIgnored(e *element) {
	for name, v := range e.attrs {
		if what := name + "=" + v; !slices.Contains(ignoredSilently, name) && !slices.Contains(ignoredSilently, what) {
			x.ignored = append(x.ignored, quoteKey(what))
		}
	}

	for _, kid := range e.children {
		if class := kid.attrs["class"]; !slices.Contains(ignoredSilently, kid.name) {
			x.ignored = append(x.ignored, quoteKey(cmp.Or(class[strings.LastIndexByte(class, '.')+1:], kid.name)))
		}
	}
}

// readProvider applies the <cacheManagerPeerProviderFactory> element, which selects how caches discover each
// other: by multicast or from a list of addresses.
func (x *ehcache) readProvider(e *element) {
	c := &x.s.Cache
	ttl := x.s.Cache.TTL
	discovery := "automatic"

	x.setKey(x.loader, e, "multicastGroupAddress", "failover.cache.group")
	x.setKey(x.loader, e, "multicastGroupPort", cachePort)
	x.set(e, "timeToLive", integer(0, 255, &ttl))
	if !x.has("failover.ttl") {
		c.TTL = ttl
	}

	x.set(e, "peerDiscovery", enum(&discovery, "automatic", "manual"))
	c.Manual = discovery == "manual"
	if c.Manual {
		x.set(e, "rmiUrls", value("URLs", &c.Peers, parseRMI))
	}

	x.collectIgnored(e)
}

// parseRMI parses the addresses of other caches, written as //host:port/cache|//host:port/cache…
func parseRMI(v string) (peers []Peer, bad *Fault) {
	const instead = "write //host:port/cache with | between them, such as //10.0.0.2:40001/FAILOVER_CACHE"
	for _, url := range splitList(v, "|") {
		address, ok := strings.CutPrefix(strings.TrimPrefix(url, "rmi:"), "//")
		address, _, _ = strings.Cut(address, "/")
		h, port, bad := hostPort(address, instead)
		hasHostAndPort := bad == nil && h != "" && port > 0
		if !ok || !hasHostAndPort {
			return nil, complain(instead, "%s is not //host:port/cache", quote(url))
		}

		if p := (Peer{Host: h, Port: uint16(port)}); !slices.Contains(peers, p) {
			peers = append(peers, p)
		}
	}
	return peers, nil
}

// readListener applies the <cacheManagerPeerListenerFactory> element, which sets the listen address for
// replication.
func (x *ehcache) readListener(e *element) {
	x.setKey(x.loader, e, "socketTimeoutMillis", cacheTimeout)
	name := ""
	number := 0
	x.set(e, "hostName", value("host", &name, parseHost))
	x.set(e, "port", integer(0, math.MaxUint16, &number))
	x.collectIgnored(e)

	if (name == "" && number == 0) || x.has(cacheBind) {
		return
	}

	address, err := netip.ParseAddr(name)
	if address.IsMulticast() {
		x.faultIn(e, "hostName", complain("write an address of this host", "%s is a multicast address", quote(name)))
	}

	x.s.Cache.Bind = netip.AddrPortFrom(address.Unmap(), uint16(number))
	if err != nil {
		x.s.Cache.Host = name
	}

	if number != 0 {
		name = net.JoinHostPort(name, strconv.Itoa(number))
	}
	x.given[cacheBind] = given{place: x.file + ":" + e.lineOf("hostName"), written: "hostName", value: name}
}

// readCache reads the settings of one <cache> element. For the default cache (FAILOVER_CACHE), the
// failover.cache.* keys override them.
func (x *ehcache) readCache(e *element) {
	c := &x.s.Cache
	name := ""
	keys := x.loader

	e.attrs["name"] += "" // adds an empty name if there is none, so that the fault is reported
	x.set(e, "name", value("name", &name, func(v string) (string, *Fault) {
		if x.names[v] {
			return "", complain("choose another name, or remove one of the two", "there is a cache %s already",
				quote(v))
		}
		return v, checkName(v, 255, failoverCache)
	}))

	if name == "" || (name != failoverCache && len(c.Caches) == maxCaches) {
		x.ignored = append(x.ignored, "cache "+quoteKey(name))
		return
	}

	x.names[name] = true
	// Any other cache gets an empty loader, so that the failover.cache.* keys do not apply to it.
	if name != failoverCache {
		keys = newLoader(Source{})
	}

	if _, ok := e.attrs["eternal"]; !ok {
		e.attrs["eternal"] = "false" // Ehcache's default
	}

	limitsEntries := e.attrs["maxEntriesLocalHeap"] != "" || e.attrs["maxElementsInMemory"] != ""
	x.setKey(keys, e, "eternal", "failover.cache.eternal")
	x.setKey(keys, e, "maxEntriesLocalHeap", cacheEntries)
	x.setKey(keys, e, "maxElementsInMemory", cacheEntries) // older name of maxEntriesLocalHeap
	x.setKey(keys, e, "timeToIdleSeconds", "failover.cache.time.to.idle")
	x.setKey(keys, e, "timeToLiveSeconds", "failover.cache.time.to.live")
	if n, ok := parseSize(e.attrs[maxHeap]); ok {
		x.heap += n
		delete(e.attrs, maxHeap)
	}

	replicator := x.takeFactory(e, "cacheEventListenerFactory")
	x.setKey(keys, replicator, "replicateAsynchronously", "failover.cache.replicate.asynchronously")
	replicated := replicator.name != "" || name == failoverCache
	puts := replicated
	updates := replicated
	removals := replicated
	x.set(replicator, "replicatePuts", boolean(&puts))
	x.set(replicator, "replicateUpdates", boolean(&updates))
	x.set(replicator, "replicateRemovals", boolean(&removals))

	x.collectIgnored(e)
	x.collectIgnored(replicator)

	spec := keys.s.Cache.spec(name)
	spec.MessagesOnly = !limitsEntries
	spec.LocalPuts = !puts
	spec.LocalUpdates = !updates
	spec.LocalRemovals = !removals

	if name == failoverCache {
		c.Caches = c.Caches[1:] // removes the FAILOVER_CACHE that was added before the file was read
	}
	c.Caches = append(c.Caches, spec)
}
