package config

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/setting"
)

// crossCheck validates the settings against each other. Checks that report errors skip values that are
// already invalid, so that each mistake is reported once. Checks that only warn need not skip them, because
// warnings are not shown if there is an error.
func (l *loader) crossCheck() {
	l.crossCheckDesign()
	if l.s.Design == Design33 {
		l.crossCheckPings()
	} else {
		l.crossCheckTimers()
		l.crossCheckQuorum()
		l.requireSafeguards()
	}
	l.crossCheckTakeover()
	l.crossCheckSecrets()
	l.crossCheckAdmin()
	l.crossCheckCache()
	if len(l.s.Units) > 0 && l.s.Workload.Cgroup != "" {
		l.conflict("failover.workload.cgroup", "remove it", "units have a cgroup of their own")
	}
	if l.s.Workload.Standby == StandbyWarm && len(l.s.Units) > 0 {
		l.conflict("failover.workload.unit", "remove one of the two", "a unit cannot run in standby, which failover.workload.standby=warm requires")
	}
}

// conflict records a configuration error: the setting named by key contradicts another setting.
func (l *loader) conflict(key, instead, wrong string, args ...any) {
	l.refuse(key, complain(instead, wrong, args...))
}

// requireCompanion adds a fault if the first key is set without the second. The fault suggests the given
// value for the missing key.
func (l *loader) requireCompanion(given, missing, value string) {
	if place, _ := l.where(given); l.has(given) && !l.has(missing) {
		l.fault(place, missing, complain("write "+missing+"="+value+" beside it", "missing, %s needs it", given))
	}
}

func (l *loader) crossCheckDesign() {
	chooser := l.keySelecting33()
	for _, k := range l.keys {
		needed, _, _ := strings.Cut(k.needs, "=")
		switch {
		case !l.has(k.Name):
		case k.clash && l.s.Design == Design33:
			place, written := l.where(chooser)
			l.conflict(k.Name, "remove one of the two", "it belongs to the 3.0.6 design of the protocol, but %s (%s) chooses the 3.3 design", written, place)
		case k.Design != "" && k.Design != l.s.Design:
			l.warn(k.Name, "it has no effect: only the %s design of the protocol reads it", k.Design)
		case needed != "" && cmp.Or(l.given[needed].value, l.key(needed).Default) == l.key(needed).Default && l.given[k.Name].value != k.Default:
			l.warn(k.Name, "it has no effect without %s", k.needs)
		}
	}
}

// javaListens is how long a newly started instance of the Java implementation waits for a master's ping
// before it promotes itself.
const javaListens = 5 * time.Second

// maxPingHost is the size in bytes of the field in a ping that holds the sender's address.
const maxPingHost = 40

func (l *loader) crossCheckPings() {
	const (
		group, port      = "failover.multicast.group", "failover.multicast.port"
		mode             = "failover.socket.mode"
		tcpHost, tcpPort = "failover.tcp.host", "failover.tcp.port"
	)
	s := &l.s
	l.requireCompanion(group, port, "PORT")
	l.requireCompanion(port, group, "GROUP")
	switch {
	case !l.valid(mode):
	case s.Ping.Mode == SocketTCP:
		l.requireCompanion(mode, tcpPort, "PORT")
		l.crossCheckPeers()
	case l.has(group) || l.has(port):
	case l.has(mode):
		l.requireCompanion(mode, group, "GROUP")
		l.requireCompanion(mode, port, "PORT")
	default: // only failover.tcp.* keys are set
		l.requireCompanion(l.keySelecting33(), mode, "tcp")
	}
	if n := len(s.Ping.TCPHost); n > maxPingHost && l.has(tcpHost) && l.valid(tcpHost) {
		l.conflict(tcpHost, "write an IP address, or a shorter name", "%d bytes are more than the %d that a ping has room for", n, maxPingHost)
	}
	if place, written := l.where("failover.slave.position"); s.Election.Position > 0 {
		reads := "Interlok 3 reads this name; later versions only failover.secondary.position"
		if strings.Contains(strings.ToLower(written), "secondary") {
			reads = "Interlok 4 and later read this name; Interlok 3 only failover.slave.position"
		}
		s.Notes = append(s.Notes, setting.Warning{Place: place, Key: written, Text: reads})
	}
	if s.Ping.Timeout < 3*s.Ping.Interval {
		l.warn("failover.instance.timeout.seconds", "one lost ping and one late one cause a takeover; write at least three times the %v between two pings. Below twice that time this instance sends more pings", s.Ping.Interval)
		s.Ping.Interval = min(s.Ping.Interval, s.Ping.Timeout/2)
	}
	if s.Ping.Interval > javaListens {
		l.warn("failover.ping.interval.seconds", "a Java instance that starts listens for %v only, and promotes itself if it hears no ping of the master in that time; write that or less if there are Java instances", javaListens)
	}
}

// crossCheckPeers checks failover.tcp.peers, which may also contain the address of this instance.
func (l *loader) crossCheckPeers() {
	p := &l.s.Ping
	others := len(p.TCPPeers)
	if slices.Contains(p.TCPPeers, Peer{p.TCPHost, p.TCPPort}) {
		others--
	}
	if others < 1 {
		l.warn("failover.socket.mode", "without failover.tcp.peers this instance sends no pings until it receives one; list the other instances there")
	}
	// A Java master pings its peers one by one, and blocks for up to 10 s on each dead peer. Warn if the live
	// peers could declare the master dead during that time.
	if slow := 10*time.Second*time.Duration(others-1) + p.Interval; others > 1 && p.Timeout <= slow {
		l.warn("failover.instance.timeout.seconds", "with %d peers a Java master can be silent for %v while it waits for dead ones; write a longer time if there are Java instances", others, slow)
	}
}

func (l *loader) crossCheckTimers() {
	if l.s.Election.Retries < 3 {
		l.warn("failover.retries", "one lost heartbeat and one late one cause a takeover; write 3 or more")
	}
	if lease := l.s.Lease(); lease < 300*time.Millisecond {
		l.warn("failover.delay", "delay × retries is %v; under 300ms a busy machine causes false takeovers unless the process runs with real-time priority", lease)
	}
}

// crossCheckTakeover checks that the failover timeout leaves the old master enough time to stop its command.
func (l *loader) crossCheckTakeover() {
	const fence = "failover.workload.fence.timeout"
	s := &l.s
	if l.has(fence) && l.valid(fence) && s.Workload.FenceTimeout > s.StopBudget() {
		l.warn(fence, "the command is killed after %v, a fifth of the silence after which another instance is master", s.StopBudget())
	}
}

func (l *loader) crossCheckQuorum() {
	const quorum, votes, voters, isolation, witness = "failover.quorum", "failover.votes", "failover.voters", "failover.isolation", "failover.witness"
	e := &l.s.Election
	if !l.valid(quorum) {
		return
	}
	if e.Quorum == 0 {
		if l.valid(isolation) && e.Isolation == IsolationQuorum {
			l.conflict(isolation, "write failover.quorum=2 (for three votes), or isolation auto or continue", "it needs a quorum, and %s is 0", quorum)
		}
		if l.has(witness) {
			l.conflict(witness, "write "+quorum+"=2 for two instances and the witness", "it has a vote, and %s is 0", quorum)
		}
		return
	}
	total := 2*e.Quorum - 1
	if l.has(witness) {
		total-- // the witness has one of the votes
	}
	if l.valid(votes) && e.Votes > total {
		l.conflict(votes, "lower it, or raise failover.quorum everywhere", "%d votes are more than the %d that %s=%d leaves to instances", e.Votes, total, quorum, e.Quorum)
	}
	if l.valid(voters) && len(e.Voters) > total && total > 0 {
		l.conflict(voters, "name fewer, or raise failover.quorum everywhere", "%d voters are more than the %d votes that %s=%d leaves to instances", len(e.Voters), total, quorum, e.Quorum)
	}
	if names := slices.Sorted(slices.Values(e.Voters)); len(slices.Compact(names)) < len(e.Voters) {
		l.conflict(voters, "write each name once", "a name is there twice")
	}
	if len(e.Voters) > 0 && !slices.Contains(e.Voters, l.s.Name) {
		l.warn(voters, "%s, the name of this instance, is not among them: it copies the cache, and never becomes master", l.s.Name)
	}
	if e.TrustRefusal {
		l.warn("failover.trust.refusal", "where a firewall can refuse connections, one master at a time is no longer guaranteed")
	}
}

func (l *loader) crossCheckSecrets() {
	const key, file = "failover.key", "failover.key.file"
	if l.has(key) && l.has(file) {
		place, _ := l.where(key)
		l.conflict(file, "keep one of the two", "%s (%s) is given too", key, place)
	}
	if g := l.given[key]; g.place == setPlace && isSecret(key, g.value) {
		l.warn(key, "other users can see it in the list of processes; write %s", file)
	}
}

// crossCheckAdmin checks that the settings of the HTTP API are consistent and safe.
func (l *loader) crossCheckAdmin() {
	const (
		listen, token       = "failover.admin.listen", "failover.admin.token.file"
		cert, key, insecure = "failover.admin.tls.cert", "failover.admin.tls.key", "failover.admin.insecure"
	)
	l.crossCheckTLS(cert, key)
	a := &l.s.Admin
	hasTLS := l.has(cert) || l.has(key)
	if !l.has(listen) || !l.valid(listen, insecure) || isLoopback(a.Listen) || hasTLS {
		return
	}

	for _, t := range []struct{ setting, permits string }{
		{token, "control the cluster"},
		{readerTokenSetting, "read the messages"},
	} {
		switch {
		case !l.has(t.setting) || !l.valid(t.setting):
		case a.Insecure:
			l.warn(insecure, "anyone who can read the traffic to %s learns the token, and can then %s",
				a.Listen, t.permits)
		default:
			l.conflict(t.setting, "write "+cert+" and "+key+", listen on 127.0.0.1, or write "+insecure+"=true",
				"without TLS the token would be sent to %s in clear text", a.Listen)
		}
	}
}

// crossCheckTLS checks that the TLS certificate and private key exist and match, and that the key is not
// world-readable.
func (l *loader) crossCheckTLS(cert, key string) {
	for _, name := range []string{cert, key} {
		if l.has(name) && !exists(l.given[name].value) {
			l.conflict(name, "name a PEM file that exists", "%s", cmp.Or(whyAbsent(l.given[name].value), "it is not a regular file"))
		}
	}
	l.requireCompanion(cert, key, "FILE")
	l.requireCompanion(key, cert, "FILE")
	name := l.given[key].value
	if !exists(l.given[cert].value) || !exists(name) {
		return
	}
	// The file's group may read it, because some systems have a group for programs that serve TLS, such as
	// ssl-cert in Debian.
	if mode, ok := openToOthers(name); ok && mode&0o007 != 0 {
		l.conflict(key, "run chmod o-rwx "+name, "others can read %s (mode %04o)", name, mode)
		return
	}
	if _, err := smallfile.KeyPair(l.s.Admin.TLSCert, l.s.Admin.TLSKey); err != nil {
		instead := adviceFor(err, "name a PEM certificate and the PEM key that belongs to it")
		l.conflict(cert, instead, "%s and %s cannot be used: %v", l.given[cert].value, name, err)
	}
}
