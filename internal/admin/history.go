package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"os/user"
	"strings"
)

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

// Historian is implemented by a [Node] that records the terms of all masters.
type Historian interface {
	History(ctx context.Context) History
}

// maxRecordedBody is how many bytes of a request the history keeps. An acknowledgement can have thousands of ids.
const maxRecordedBody = 1 << 10

// recordOrder adds an operator's request, such as a switchover, and its sender to the instance's history.
func (a *api) recordOrder(r *http.Request, body any) {
	node, ok := a.Node.(interface{ RecordOrder(what string) })
	if !ok {
		return
	}

	what, _ := json.Marshal(body) // the body was read from JSON, so it can be encoded
	if len(what) > maxRecordedBody {
		what = []byte(strings.ToValidUTF8(string(what[:maxRecordedBody]), "") + "…")
	}

	order := strings.ReplaceAll(strings.TrimPrefix(r.URL.Path, "/v1/"), "/", " ")
	node.RecordOrder(order + strings.TrimSuffix(" "+string(what), " {}") + " by " + senderOf(r))
}

// senderOf returns the user who sent a request over the Unix socket, and otherwise the sender's address.
func senderOf(r *http.Request) string {
	_, uid, local := strings.Cut(r.RemoteAddr, " ")
	if !local {
		return r.RemoteAddr
	}
	if u, err := user.LookupId(uid); err == nil {
		return u.Username
	}
	return "user " + uid
}

func (a *api) history(_ http.ResponseWriter, r *http.Request) (any, error) {
	node, ok := a.Node.(Historian)
	if !ok {
		return nil, &Error{Kind: KindUnknown, Detail: "this instance keeps no history"}
	}

	h := node.History(r.Context())
	if isStranger(r) {
		h = h.public()
	}

	for i, t := range h.Terms {
		if t.To != nil { // causeTexts explains only why a term ended
			h.Terms[i].Why = causeTexts[t.Cause]
		}
	}
	return h, nil
}

// causeTexts has the value of [Term].Why for each cause.
var causeTexts = map[string]string{
	CauseCrash:    "its process ended without announcing it",
	CauseSilence:  "no heartbeats arrived between it and the others: one side was frozen, cut off, stopped or dead",
	CauseEpoch:    "the same master continued with a greater epoch",
	CauseForced:   "promote --force",
	"switchover":  "switchover",
	"failback":    "the preferred machine was ready",
	"resignation": "it resigned",
	"drain":       "drained",
	"stop":        "it was stopped",
	"workload":    "its service failed, or ended soon after its start",
	"health":      "its health check failed",
	"keeper":      "its keeper did not answer",
	"address":     "a network interface had no carrier",
	"disk":        "its state directory could not be written",
	"cache":       "no slave reached its cache, or the cache did not accept it as master",
	"conflict":    "there were two masters, and this one gave way",
}

// History returns the terms of all masters.
func (c *Client) History(ctx context.Context) (History, error) {
	return call[History](ctx, c, http.MethodGet, "/v1/history", nil)
}
