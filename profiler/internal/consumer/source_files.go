package consumer

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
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
func (s *Source) ReportFailedFiles(ctx context.Context, files notices.FailedFiles) error {
	c := call.FailedFiles{Consumer: s.number, Count: files.Count, Newest: files.Newest}
	if files.Count > 0 {
		c.Age = max(0, time.Since(files.Entered)) // The clock of a file server may be ahead.
	}
	return s.workflow.step.ForAdapter().Notify(ctx, &c)
}
