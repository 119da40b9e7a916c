package adapter

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

// ListReported returns the ids of the workflow's messages that are in flight, or that the status reports. Unlike the
// other methods, this one and ReportFailedFiles may be called by a second goroutine.
func (s *Source) ListReported(ctx context.Context) ([]string, error) {
	step := s.workflow.step
	caller, err := step.ForAdapter().Dial(ctx)
	if err != nil {
		return nil, err
	}

	answer, err := caller.Call(&call.Reported{Workflow: step.Name()})
	return answer.Reported, err
}

// ReportFailedFiles sends the failed files of a folder to the instance, which keeps them until the next such report.
// newest is the id of the file that has entered last, at the time entered.
func (s *Source) ReportFailedFiles(ctx context.Context, count int, newest string, entered time.Time) error {
	c := call.FailedFiles{Consumer: s.number, Count: count, Newest: newest}
	if count > 0 {
		c.Age = max(0, time.Since(entered)) // The clock of a file server may be ahead.
	}
	return s.workflow.step.ForAdapter().Notify(ctx, &c)
}
