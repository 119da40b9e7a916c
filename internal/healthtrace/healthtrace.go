// Package healthtrace lets an instance receive the result of each health check, through the context that it passes to
// workload.Health.Run. The public callback of that package reports only the changes of the verdict.
package healthtrace

import "context"

type key struct{}

// With returns a context with which each check calls report. The argument is nil if the check has passed.
func With(ctx context.Context, report func(result error)) context.Context {
	return context.WithValue(ctx, key{}, report)
}

// Report passes the result of a check to the function of [With], if ctx has one.
func Report(ctx context.Context, result error) {
	if report, ok := ctx.Value(key{}).(func(error)); ok {
		report(result)
	}
}
