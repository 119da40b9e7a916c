package codec

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
)

// runRequest is an event in a run's journal that somebody outside the run has asked for. Unlike a step, it does not
// happen again when another master resumes the run.
type runRequest struct {
	Type, Step, Key string
	Value           json.RawMessage
}

// HasRequestsOf reports whether the run in the payload ours has the input of that in theirs, and each of its signals,
// cancels and retries. It also compares two versions of a page, which the caller has to do for each
// page of the run. The result is false if theirs has more pages than ours, because those may hold further requests.
func HasRequestsOf(ours, theirs []byte) bool {
	own, ownOK := readRequests(ours)
	other, otherOK := readRequests(theirs)
	isSameRun := ownOK && otherOK && own.InputDigest == other.InputDigest
	if !isSameRun || other.Pages > own.Pages {
		return false
	}

	for _, request := range other.requests {
		i := slices.IndexFunc(own.requests, func(r runRequest) bool { return reflect.DeepEqual(r, request) })
		if i < 0 {
			return false
		}
		own.requests = slices.Delete(own.requests, i, i+1)
	}
	return true
}

// runRequests is what the payload of a run's own record says about its start and its requests.
type runRequests struct {
	InputDigest string `json:"inputDigest"`
	Pages       int    `json:"pages"`
	requests    []runRequest
}

func readRequests(payload []byte) (r runRequests, ok bool) {
	header, events, _ := bytes.Cut(payload, []byte("\n"))
	if json.Unmarshal(header, &r) != nil {
		return r, false
	}

	for line := range bytes.Lines(events) {
		var event runRequest
		if json.Unmarshal(line, &event) != nil {
			return r, false
		}
		switch event.Type {
		case "signal", "cancelling", "retried":
			r.requests = append(r.requests, event)
		}
	}
	return r, true
}
