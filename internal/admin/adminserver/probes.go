package adminserver

import (
	_ "embed"
	"fmt"
	"net/http"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

//go:embed openapi.json
var openAPIDocument []byte

// openAPI sends the OpenAPI document of this API. A program that announces a level is greeting the instance, and reads
// only the header, so it gets an empty object.
func (a *api) openAPI(w http.ResponseWriter, r *http.Request) (any, error) {
	if r.Header.Get(stream.LevelHeader) != "" {
		return struct{}{}, nil
	}

	apihttp.WriteBytes(w, http.StatusOK, "application/json", openAPIDocument)
	return nil, nil
}

func (a *api) sendMetrics(w http.ResponseWriter, r *http.Request) (any, error) {
	writers := []func(*promtext.Metrics){a.Metrics, a.own}
	if !isStranger(r) {
		writers = append(writers, a.PrivateMetrics)
	}

	var m promtext.Metrics
	for _, write := range writers {
		if write != nil {
			write(&m)
		}
	}
	apihttp.WriteBytes(w, http.StatusOK, promtext.ContentType, []byte(m.String()))
	return nil, nil
}

// probeAnswer is the body of the answers to probes, for example of load balancers.
type probeAnswer struct {
	Role   string `json:"role,omitempty"`
	Status string `json:"status,omitempty"`
	State  string `json:"state"`
	// Reason explains why the probe failed, for example that the service is still starting. It is empty if
	// the instance merely has a different role, such as a slave that is probed at /master.
	Reason string `json:"reason,omitempty"`
}

// probe returns the handler for a health probe. It responds with 200 if the check passes, and 503 otherwise.
func (a *api) probe(check func(admin.Status) (answer probeAnswer, yes bool)) handler {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		s := a.statusFor(r)
		answer, yes := check(s)
		answer.State = s.Instance.State

		code := http.StatusServiceUnavailable
		if yes {
			code = http.StatusOK
		}
		return nil, apihttp.WriteJSON(w, code, "application/json", answer)
	}
}

func alive(admin.Status) (probeAnswer, bool) { return probeAnswer{Status: "ok"}, true }

// isRole returns a probe that passes if the instance has the role, and is neither starting nor stopping its service.
func isRole(role string) func(admin.Status) (probeAnswer, bool) {
	return func(s admin.Status) (probeAnswer, bool) {
		// A draining master keeps its service working while the job of a timer runs, so it does not count as stopping
		// yet.
		isJob := func(f admin.Finding) bool { return f.Code == admin.UnreadyJob }
		stops := s.Instance.State == admin.StateDraining && !slices.ContainsFunc(s.Instance.Unready.Items(), isJob)

		answer := probeAnswer{Role: s.Instance.Role}
		works := !s.Instance.Starting && !stops
		if answer.Role == role && !works {
			answer.Reason = whyUnready(s)
		}
		return answer, answer.Role == role && works
	}
}

// ready reports whether the instance is a working master, or a slave that could take over. An instance that lacks a
// part of the others' service counts as ready, because a rollout that changes the service has to continue.
func ready(s admin.Status) (probeAnswer, bool) {
	isLacking := func(f admin.Finding) bool { return f.Code == admin.UnreadyLacking }
	s.Instance.Unready = admin.ListOf(slices.DeleteFunc(s.Instance.Unready.Items(), isLacking))
	if reason := whyUnready(s); reason != "" {
		return probeAnswer{Status: "not ready", Reason: reason}, false
	}
	return probeAnswer{Status: "ready"}, true
}

// whyUnready returns why the instance is neither a working master nor a slave that could take over, or "" if it
// is ready.
func whyUnready(s admin.Status) string {
	state := s.Instance.State
	votes := s.Votes
	isCandidate := state == admin.StateClaiming || (state == admin.StateSlave && s.Instance.Unready == "")
	lacksVotes := votes != nil && votes.Heard < votes.Needed
	switch {
	case s.Master == nil && lacksVotes && isCandidate:
		return fmt.Sprintf("too few votes are heard: %d, and %d are needed", votes.Heard, votes.Needed)
	case state != admin.StateMaster && state != admin.StateSlave && state != admin.StateMaintenance:
		return "it is " + state
	case s.Instance.Unready != "":
		return s.Instance.Unready.Items()[0].Text
	case state == admin.StateMaintenance:
		return "nobody may take over during maintenance"
	case s.Master == nil:
		return "no master is known"
	}

	noVoteToSpare := votes != nil && votes.Heard <= votes.Needed
	i := slices.IndexFunc(s.Problems, func(f admin.Finding) bool { return f.Code == admin.ProblemWitness })
	if i >= 0 && state == admin.StateSlave && noVoteToSpare {
		return s.Problems[i].Text // the witness has no vote now, so there is no majority if the master fails
	}
	return ""
}
