package adminserver

import (
	"context"
	"flag"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
)

// Limits of POST /v1/steps.
const (
	maxStepsBody = 1 << 20 // bytes
	maxSteps     = 1000    // steps in one request
)

// With this header a program declares that it acknowledges its messages without waiting for the answers to their ends.
const (
	endsHeader = "Interlok-Ends"
	endsQueued = "queued"
)

// Steps records the steps that a workload reports over the API.
type Steps interface {
	// Report records steps in order. It waits for the commit of each producer's start, and of the end of each workflow
	// that has published. A nil error therefore means that those producers may publish, and that those messages may be
	// acknowledged. Report is safe for concurrent use, but the steps of one message must be reported in order. An end
	// with IsQueued waits for no commit.
	//
	// If it fails, the first StepsAnswer.Taken steps are recorded, and the others have to be sent again. The error
	// has one of these kinds:
	//
	//   - KindNotMaster: this instance is not master.
	//   - KindBusy: the buffer for events is full; try again.
	//   - KindFull: too many messages are in flight, or one message has too many open steps.
	//   - KindRefused: the state of the message does not allow the step, for example because it is cancelled.
	//   - KindDuplicate: the message of a step with Once is already in flight or done, or a Go program has it.
	//   - KindTooLarge: the payload is too large to be kept.
	//   - KindNoReplica: too few slaves are in sync for a commit.
	//   - KindTimeout: the commit had not succeeded when ctx ended.
	Report(ctx context.Context, steps []admin.Step) (admin.StepsAnswer, error)
}

func (a *api) report(w http.ResponseWriter, r *http.Request) (any, error) {
	if a.Steps == nil {
		return nil, &admin.Error{
			Kind:   admin.KindUnknown,
			Detail: "this instance accepts no reports of message processing steps",
			Mend:   "its hooks are switched off, or it runs without a cache",
		}
	}

	timeout, b, err := apihttp.ReadWriteRequest(w, r, new(flag.FlagSet), maxStepsBody)
	if err != nil {
		return nil, err
	}
	steps, err := parseSteps(b)
	if err != nil {
		return nil, err
	}

	if r.Header.Get(endsHeader) == endsQueued {
		for i := range steps {
			steps[i].IsQueued = steps[i].Kind == admin.StepWorkflow && steps[i].Phase != admin.StepStarted
		}
	}

	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	answer, err := a.Steps.Report(ctx, steps)
	if err != nil {
		err = apihttp.Partial(err, answer.Taken)
	}
	return answer, err
}
