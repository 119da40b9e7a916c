// Package apierror builds the errors that the parts of an instance and the engine of workflows return to the API.
package apierror

import (
	"errors"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// New builds an API error from a description of what is wrong, advice for the user, and optional errors to
// wrap.
func New(kind admin.Kind, detail, hint string, cause ...error) error {
	return &admin.Error{Kind: kind, Detail: detail, Mend: hint, Err: errors.Join(cause...)}
}

// SeeStatus returns the hint for an error whose cause the status of the cluster shows.
func SeeStatus(target shell.Target) string {
	return target.Sprintf("look at: %s", shell.Interlok("status"))
}

// Unavailable returns the API error for a call that failed because this instance is stopping. It returns nil
// for nil.
func Unavailable(err error) error {
	if err == nil {
		return nil
	}
	return New(admin.KindUnavailable, "the instance is stopping", "", err)
}

// Ineligible returns the API error for an instance that may not become master.
func Ineligible(name, why string) error {
	return New(admin.KindIneligible, name+" may not become master: "+why, "")
}
