package consumer

import (
	"context"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
)

// ListReported returns the ids of the workflow's messages that are in flight, or that the status reports. Unlike the
// other methods, this one and ReportFailedFiles may be called by a second goroutine.
func (s *Source) ListReported(ctx context.Context) ([]string, error) {
	answer, err := s.call(ctx, ledger.Call{Op: ledger.OpReported})
	return answer.Reported, err
}

// ReportFailedFiles sends the failed files of a folder to the instance, which keeps them until the next such report.
func (s *Source) ReportFailedFiles(ctx context.Context, files ledger.FailedFiles) error {
	c := ledger.Call{Op: ledger.OpFailedFiles, Count: files.Count, Message: files.Newest}
	if files.Count > 0 {
		c.Lasted = max(0, time.Since(files.Entered)) // The clock of a file server may be ahead.
	}

	_, err := s.call(ctx, c)
	return err
}

// call sends a call about this source to the instance.
func (s *Source) call(ctx context.Context, c ledger.Call) (ledger.Answer, error) {
	caller, err := s.workflow.step.ForAdapter().Dial(ctx)
	if err != nil {
		return ledger.Answer{}, err
	}

	c.Delivery = s.number
	c.Workflow = s.workflow.step.Name()
	return caller.Call(c)
}
