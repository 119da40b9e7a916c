package adminserver

import (
	"context"
	"encoding/json"
	"net/http"
	"os/user"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// Historian is implemented by an [Instance] that records the terms of all masters.
type Historian interface {
	History(ctx context.Context) admin.History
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
		return nil, &admin.Error{Kind: admin.KindUnknown, Detail: "this instance keeps no history"}
	}

	h := node.History(r.Context())
	if isStranger(r) {
		h = publicHistory(h)
	}

	for i, t := range h.Terms {
		if t.To != nil { // causeTexts explains only why a term ended
			h.Terms[i].Why = causeTexts[t.Cause]
		}
	}
	return h, nil
}

// causeTexts has the value of [admin.Term].Why for each cause.
var causeTexts = map[string]string{
	admin.CauseCrash: "its process ended without announcing it",
	admin.CauseSilence: "no heartbeats arrived between it and the others: one side was frozen, cut off, stopped or " +
		"dead",
	admin.CauseEpoch:  "the same master continued with a greater epoch",
	admin.CauseForced: "promote --force",
	"switchover":      "switchover",
	"failback":        "the preferred machine was ready",
	"resignation":     "it resigned",
	"drain":           "drained",
	"stop":            "it was stopped",
	"workload":        "its service failed, or ended soon after its start",
	"health":          "its health check failed",
	"keeper":          "its keeper did not answer",
	"address":         "a network interface had no carrier",
	"disk":            "its state directory could not be written",
	"cache":           "no slave reached its cache, or the cache did not accept it as master",
	"conflict":        "there were two masters, and this one gave way",
}
