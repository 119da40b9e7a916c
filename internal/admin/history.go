package admin

// Term is a period in which one instance was master.
type Term struct {
	Instance string `json:"instance"`
	// ID identifies one run of the instance, like Instance.ID. Each start of the process has a new one.
	ID string `json:"id"`
	// Identity identifies the master's state directory, and does not depend on the master's name. It is empty without a
	// quorum, and in stored terms that lack this field.
	Identity string `json:"identity,omitempty"`
	// Address is the master's IP address, if another instance has received its heartbeats.
	Address string `json:"address,omitempty"`
	// Epoch is the term's number. It is 0 in protocol version 3.3, which has no epochs.
	Epoch uint64 `json:"epoch"`
	From  Time   `json:"from"`
	// To is when the term ended, or nil if it is still running.
	To *Time `json:"to"`
	// Cause says why the term ended or, while it lasts, why it began. It is empty if the cause is
	// unknown.
	Cause string `json:"cause"`
	// Why explains to people why the term ended.
	Why string `json:"why,omitempty"`
	// Forced reports that the term began by `promote --force`.
	Forced bool `json:"forced,omitempty"`
	// Worked reports whether the service was seen running in this term. Observations during the first lease
	// period do not count, because the service may still have been starting.
	Worked bool `json:"worked,omitempty"`
	// IdleMs is how long the service was down during the term: while the master copied the cache or was silent,
	// and while the service started, failed a health check or stopped. Each outage is accurate to about two heartbeat
	// intervals (failover.delay).
	IdleMs int64 `json:"idleMs,omitempty"`
	// OutagesMs has the beginning and the end of those outages, in milliseconds after From. An instance keeps the 50
	// longest for each of its last 50 terms.
	OutagesMs [][2]int64 `json:"outagesMs,omitempty"`
	// UnreadyMs is how long the master has reported that its service was starting or had failed. A failback is judged
	// by it. The terms that 0.11.0 and earlier have stored lack this field, and have that time in IdleMs.
	UnreadyMs *int64 `json:"unreadyMs,omitempty"`
	// GapMs is how long the cluster was seen to have no master after this term. It is negative if two terms overlapped.
	GapMs int64 `json:"gapMs,omitempty"`
	// UnseenMs has the beginning and the end of the time after this term that no instance that answers has seen, in
	// milliseconds after From. Another instance may have been master then, so GapMs does not include that time.
	UnseenMs [2]int64 `json:"unseenMs,omitzero"`
	Left
}

// Left describes the unfinished messages that a master inherited from the previous master.
type Left struct {
	// InFlight is the number of messages inherited from the previous master, without the requests that had failed
	// earlier. Messages lists up to 20 of their ids, beginning with those that were interrupted in a step. Messages is
	// empty unless the client has permission to read the cache.
	InFlight int      `json:"inFlight,omitempty"`
	Messages []string `json:"messages,omitempty"`
	// Done, Failed and Removed count what became of the inherited messages during the term. They are not
	// counted if more than 10,000 messages were inherited.
	Done    int `json:"done,omitempty"`
	Failed  int `json:"failed,omitempty"`
	Removed int `json:"removed,omitempty"`
}

// Change is an operator action that may explain why a term ended. Examples are a switchover, and a restart
// with a new version or new settings.
type Change struct {
	Time Time `json:"time"`
	// Instance is the name of the instance on which the change was made.
	Instance string `json:"instance"`
	// What describes the change. For an API request, it includes the request body and the user who sent it.
	What string `json:"what"`
}

// Values of [Term].Cause. It can also have other values, which match the causes in the metrics.
const (
	CauseStart   = "start"   // no master was known before
	CauseCrash   = "crash"   // the master's process ended without announcing it
	CauseSilence = "silence" // no heartbeats arrived any more between the master and the others
	CauseForced  = "forced"  // an operator used `promote --force`
	CauseEpoch   = "epoch"   // the same master continued with a greater epoch
)

// History lists the terms of all masters, as recorded by all instances that could be reached.
type History struct {
	// Terms are in chronological order, the newest last.
	Terms []Term `json:"terms"`
	// Changes are sorted by time, the newest last.
	Changes []Change `json:"changes"`
	// Instance and ID identify the responding instance. All times in the response are on that instance's
	// clock, and the field Now is the time of the response.
	Instance string `json:"instance"`
	ID       string `json:"id"`
	Now      Time   `json:"now"`
	// DownOn is the id of the master if it says that its service is down now. A slave's status learns of that only
	// after failover.health.failures checks.
	DownOn string `json:"downOn,omitempty"`
	// Unheard contains the names of the instances that could not be reached.
	Unheard []string `json:"unheard"`
}
