package diagnose

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/events"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/profiler"
)

var allStates = []string{
	admin.StateListening, admin.StateSlave, admin.StateClaiming, admin.StateMaster,
	admin.StateDraining, admin.StateDrained, admin.StateMaintenance, admin.StateFault,
}

// adviceCodes has the code of each advice in the reference.
var adviceCodes = []string{
	"address-silent", "cache-loopback", "cancel-overruled", "entries-unconfirmed", "failback-waits",
	"handover-waits", "health-fails", "id-unset", "in-doubt", "java-next", "job-failed", "job-skipped", "key-unset",
	"lease-short", "messages-dropped", "name-unset", "port-closed", "quorum-low", "quorum-unset", "reload-due",
	"reload-failed", "removed-runs", "restart-due", "retention-short", "runs-unordered", "runs-wait",
	"settings-differ", "slave-slow", "source-differs", "source-missing", "split-heals", "start-failed",
	"systemd-slow", "timer-differs", "unfinished", "unit-stopped", "unkillable", "unrecognised", "witness-forgot",
	"witness-writes",
}

// Counters holds the numbers that only the metrics show.
type Counters struct {
	events.Counts
	Reloads, FailedReloads uint64        // how often the files with keys and token were read again
	Renewals               uint64        // how often the permission to work was extended
	GuardLeft              time.Duration // how long that permission still lasts
	Hooks                  profiler.Stats
	Steps                  []byte  // metrics of the plugin "metrics", in the text format
	LogDropped             *uint64 // nil if the log does not count lost lines
	Memory, Heap           uint64  // in bytes
	Goroutines             int
}

// WriteMetrics writes all metrics of this instance to m.
func (f *Facts) WriteMetrics(m *promtext.Metrics, c Counters) {
	st := f.Status()
	f.writeInstance(m, st)
	counters(m, "reloads_total", "How often the files with keys and token were read again, by result.",
		"result", map[string]uint64{"done": c.Reloads, "failed": c.FailedReloads})
	f.writeOutages(m)
	f.writeElection(m, st, c)
	writeHeartbeats(m, f.Packets)
	writeCache(m, f.Cache)
	writeRemembered(m, f.Remembered)
	writeStreams(m, f.Cache, st)
	writeCacheCounters(m, f.Cache.Counters)
	writeHooks(m, c.Hooks)
	_, _ = m.Write(c.Steps) // writing to a Metrics cannot fail
	writeProcess(m, st, c)
}

// writeInstance writes the metrics about this instance's identity, role and problems.
func (f *Facts) writeInstance(m *promtext.Metrics, st admin.Status) {
	i := st.Instance
	m.Gauge("info", "What runs here.")
	m.Value(1, "cluster", st.Cluster, "instance", i.Name, "id", i.ID, "version", i.Version,
		"design", st.Settings.Design)
	m.OneGauge("start_time_seconds", "When the instance started, in Unix time.", float64(f.Started.UnixMilli())/1000)

	m.OneFlag("master", "1 if this instance is master.", i.Role == admin.RoleMaster)
	m.Gauge("role", "1 for the role that this instance has.")
	m.Flag(i.Role == admin.RoleMaster, "role", admin.RoleMaster)
	m.Flag(i.Role == admin.RoleSlave, "role", admin.RoleSlave)
	m.Gauge("state", "1 for the state that this instance is in.")
	for _, state := range allStates {
		m.Flag(i.State == state, "state", state)
	}

	m.OneGauge("role_since_seconds", "When the present role began, in Unix time.", float64(i.Since.UnixMilli())/1000)
	m.OneGauge("epoch", "Epoch of the present master, which may be this instance.", float64(i.Epoch))
	m.OneGauge("position",
		"Place in the order of succession: 1 becomes master next. 0 for a master, or without a place.",
		float64(i.Position))

	m.OneFlag("master_known", "1 if a master is known, this instance or another.", st.Master != nil)
	m.OneGauge("peers", "Other instances whose heartbeats arrived lately.", float64(len(st.Peers)))
	m.OneGauge("alarms",
		"Number of present problems, which "+statusCommand+" lists. A missing key does not count, "+
			"see interlok_ha_authenticated.",
		float64(len(st.Problems)))

	writeFindings(m, "problem", admin.Problems(), st.Problems)
	writeFindings(m, "advice", adviceCodes, st.Advice)
	m.OneFlag("authenticated", "1 if heartbeats are signed and the cache is encrypted.", st.Settings.Authenticated)
}

// writeFindings writes a series for each code, which says whether a finding with that code is present.
func writeFindings(m *promtext.Metrics, name string, codes []string, present []admin.Finding) {
	m.Gauge(name, "1 for each present "+name+", by its code in "+statusCommand+".")
	for _, code := range codes {
		m.Flag(slices.ContainsFunc(present, func(f admin.Finding) bool { return f.Code == code }), "code", code)
	}
}

// writeProcess writes the metrics about the command, the log and the Go runtime.
func writeProcess(m *promtext.Metrics, st admin.Status, c Counters) {
	w := cmp.Or(st.Workload, &admin.Workload{}) // st.Workload is nil if nothing runs on the master
	m.OneFlag("command_running", "1 while the command, or the work of a library, runs.", w.State == "running")
	m.OneCounter("command_restarts_total",
		"How often the command, or the work of a library, was started again after it had ended by itself.",
		uint64(w.Restarts))

	if c.LogDropped != nil {
		m.OneCounter("log_dropped_total",
			"Lines of the log that were lost because they could not be written, or because their reader was too slow.",
			*c.LogDropped)
	}

	m.OneGauge("process_memory_bytes", "Memory that the Go runtime has from the system.", float64(c.Memory))
	m.OneGauge("process_heap_bytes",
		"Memory of all objects, including those that the garbage collector has not freed yet.", float64(c.Heap))
	m.OneGauge("process_goroutines", "Goroutines.", float64(c.Goroutines))
}

// writeElection writes the metrics about votes, changes of master and the lease.
func (f *Facts) writeElection(m *promtext.Metrics, st admin.Status, c Counters) {
	votes := cmp.Or(st.Votes, &admin.Votes{})
	m.OneGauge("votes_heard",
		"Votes of the instances whose heartbeats arrive, including this one and the witness; 0 without a quorum.",
		float64(votes.Heard))
	m.OneGauge("votes_needed", "Votes that a master needs.", float64(votes.Needed))
	m.OneGauge("votes_missing", "Votes of the voters whose heartbeats do not arrive.", float64(votes.Missing))
	m.OneGauge("voters", "Instances that have a vote, including the witness and those that are missing.",
		float64(len(votes.Voters.Items())))
	m.OneGauge("spares", "Instances without a vote that can replace a lost voter.", float64(len(votes.Spares.Items())))

	counters(m, "master_changes_total",
		"Changes of master since this instance started, by the cause if it became master itself, "+
			"otherwise \"another\".",
		"cause", c.Promoted)
	counters(m, "demotions_total", "How often the mastership of this instance ended, by cause.", "cause", c.Demoted)
	counters(m, "events_total", "Events of the election, by type.", "type", c.Events)

	m.OneGauge("guard_seconds",
		"How long this instance may still work if its permission is not renewed; 0 for a slave.", c.GuardLeft.Seconds())
	m.OneCounter("guard_renewals_total", "How often the permission to work was renewed.", c.Renewals)
	m.OneGauge("lease_seconds", "Time without a heartbeat after which a master counts as gone.",
		f.Settings.Down().Seconds())
	if st.Master != nil {
		m.OneGauge("master_last_contact_seconds",
			"Time since the last heartbeat of the master; 0 if this instance is master.",
			float64(st.Master.LastContactMs)/1000)
	}
}

func writeHeartbeats(m *promtext.Metrics, p Packets) {
	counters(m, "heartbeats_sent_total", "Heartbeats sent, by path.", "path", p.Sent)
	counters(m, "heartbeats_send_errors_total", "Heartbeats that the operating system refused to send, by path.",
		"path", p.SendErrors)
	m.OneCounter("heartbeats_received_total", "Valid heartbeats from other instances.", p.Received)
	counters(m, "heartbeats_dropped_total",
		"Packets that were dropped on arrival, by cause; \"own\" and \"duplicate\" are normal.", "cause", p.Dropped)
}

// writeCache writes the metrics about the size of each cache, and about their common log.
func writeCache(m *promtext.Metrics, st cache.Status) {
	each := func(name, help string, value func(cache.NamedStatus) float64) {
		m.Gauge(name, help)
		for _, c := range st.Caches {
			m.Value(value(c), "cache", c.Spec.Name)
		}
	}

	each("cache_entries", "Entries, including those in flight.",
		func(c cache.NamedStatus) float64 { return float64(c.Entries) })
	each("cache_in_flight", "Entries in flight.",
		func(c cache.NamedStatus) float64 { return float64(c.InFlight) })
	each("cache_orphans", "Diverged entries, which only a former master had.",
		func(c cache.NamedStatus) float64 { return float64(c.Orphans) })
	each("cache_bytes", "Bytes of keys and values.",
		func(c cache.NamedStatus) float64 { return float64(c.Bytes) })
	each("cache_retention_seconds", "How far back the ids of finished runs and messages are recognised.",
		func(c cache.NamedStatus) float64 { return c.Retention.Seconds() })

	m.OneGauge("cache_seq", "Number of the last record of the cache's log on this instance.", float64(st.Pos.N))
	m.OneGauge("cache_members", "Instances whose caches know each other, including this one.", float64(st.Members))
	m.OneGauge("cache_ring_bytes", "Memory with records that a slave which lags behind may still need.",
		float64(st.RingBytes))
}

// writeStreams writes the metrics about replication: on a master for each slave, and on a slave for its stream from the
// master.
func writeStreams(m *promtext.Metrics, st cache.Status, s admin.Status) {
	streams := slices.Clone(st.Followers)
	connected := false
	if f := st.Following; !st.Master && !f.Reign.Instance.IsZero() {
		id := f.Reign.Instance
		streams = append(streams, cache.Follower{
			Name:     NameOf(s, id.String()),
			Instance: id,
			Behind:   f.Behind,
			Silent:   f.Silent,
			InStep:   f.InStep,
		})
		connected = f.Connected
	}

	ofEach := func(name, help string, value func(cache.Follower) float64) {
		m.Gauge(name, help)
		for _, f := range streams { // two instances may have the same name, so the id is a label too
			m.Value(value(f), "peer", f.Name, "id", f.Instance.String())
		}
	}

	ofEach("replication_lag_records",
		"On the master: how many records a slave has not acknowledged. On a slave: how many it lacks, "+
			"as of the last frame.",
		func(f cache.Follower) float64 {
			if !st.Master && !connected {
				return math.NaN() // the lag is not known without a connection to the master
			}
			return float64(f.Behind)
		})
	ofEach("replication_silence_seconds",
		"Time since a slave's last acknowledgement, or since the master's last frame.",
		func(f cache.Follower) float64 { return f.Silent.Seconds() })
	ofEach("replication_in_step",
		"1 if the slave is in sync: on the master for each slave, on a slave for itself.",
		func(f cache.Follower) float64 {
			if f.InStep {
				return 1
			}
			return 0
		})
	m.OneFlag("replication_connected", "1 if this slave's stream from the master is open; a master has none.",
		connected)
}

// writeCacheCounters writes the counters of the cache's traffic, operations and refused connections.
func writeCacheCounters(m *promtext.Metrics, c cache.Counters) {
	m.OneCounter("replication_sent_bytes_total", "Bytes sent on the streams of the cache.", c.BytesSent)
	m.OneCounter("replication_received_bytes_total", "Bytes received on the streams of the cache.", c.BytesReceived)
	m.OneCounter("replication_snapshots_total", "Complete copies of the cache that were sent or received.", c.Snapshots)
	m.OneCounter("replication_resyncs_total",
		"How often a copy of the cache differed from the master's and was replaced.", c.Resyncs)
	m.OneCounter("replication_cuts_total", "How often a slave lagged too far behind and needed a complete copy.",
		c.Cuts)

	counters(m, "cache_comparisons_total",
		"How often the copies were compared from here, as cache verify does, by result.", "result",
		map[string]uint64{"equal": c.Compared - c.Differed, "different": c.Differed})
	counters(m, "cache_operations_total", "Operations on the cache, by kind.", "operation", map[string]uint64{
		"put":    c.Puts,
		"remove": c.Removes,
		"evict":  c.Evictions,
		"expire": c.Expirations,
		"hit":    c.Hits,
		"miss":   c.Misses,
	})

	counters(m, "cache_refused_total", "Connections that the cache refused, by cause.", "cause",
		map[string]uint64{
			"key":       c.RefusedKey,
			"cluster":   c.RefusedCluster,
			"malformed": c.RefusedMalformed,
			"too-large": c.RefusedTooLarge,
			"slow":      c.RefusedSlow,
			"busy":      c.RefusedBusy,
			"gossip":    c.RefusedGossip,
		})
}

// writeHooks writes the metrics about hook events and their plugins.
func writeHooks(m *promtext.Metrics, s profiler.Stats) {
	m.OneGauge("hooks_open", "Messages whose workflow has begun here and not ended.", float64(s.Open))
	m.OneCounter("hooks_events_total", "Hook events that were passed to plugins.", s.Events)
	m.OneCounter("hooks_dropped_total", "Hook events that a plugin did not receive, because its queue was full.",
		s.Dropped)
	m.OneCounter("hooks_late_total", "Steps that were reported after the end of their message.", s.Late)
	m.OneCounter("hooks_untold_total",
		"Messages that were not reported to plugins, because too many were in flight or the queue was full.", s.Untold)
	m.OneCounter("hooks_repeated_total", "Workflows that began with the id of a message that was in flight already.",
		s.Repeated)
	m.OneCounter("hooks_plugin_panics_total", "Panics of plugins.", s.Panics)
	m.OneCounter("hooks_plugin_stuck_total", "How often a plugin did not return in time.", s.Stuck)
}

// counters writes a counter metric with one labeled series for each key of the map.
func counters[W ~string](m *promtext.Metrics, name, help, label string, values map[W]uint64) {
	m.Counter(name, help)
	for _, word := range slices.Sorted(maps.Keys(values)) {
		m.Value(float64(values[word]), label, string(word))
	}
}

// statusCommand is named in the help of metrics. That help has to be the same for all clusters, so it is not aimed.
var statusCommand = shell.Target{}.Print(shell.Interlok("status"))
