// Package healthtrace lets an instance receive the result of each health check, through the context that it passes to
// workload.Health.Run. The public callback of that package reports only the changes of the verdict.
package healthtrace

import (
	"context"
	"time"
)

type key struct{}

// With returns a context with which each check calls report. The result is nil if the check has passed.
func With(ctx context.Context, report func(began time.Time, result error)) context.Context {
	return context.WithValue(ctx, key{}, report)
}

// Report passes the result of a check to the function of [With], if ctx has one.
func Report(ctx context.Context, began time.Time, result error) {
	if report, ok := ctx.Value(key{}).(func(time.Time, error)); ok {
		report(began, result)
	}
}
