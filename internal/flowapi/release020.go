package flowapi

import "github.com/robfig/cron/v3"

// RejectedBy020 reports whether release 0.2.0 rejects the schedule of this valid workflow. That release cannot skip
// missed times, and passes the expression to the parser unchanged.
func (w Workflow) RejectedBy020() bool {
	if w.Cron == "" {
		return false
	}
	_, err := cron.NewParser(cronFields).Parse(w.Cron)
	return err != nil || w.SkipMissed
}
