package apihttp

import (
	"errors"
	"net/http"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

var kinds = map[admin.Kind]struct {
	status int
	title  string
}{
	admin.KindUsage:        {http.StatusBadRequest, "the request makes no sense"},
	admin.KindUnauthorized: {http.StatusUnauthorized, "no token, or a wrong one"},
	admin.KindForbidden:    {http.StatusForbidden, "not allowed"},
	admin.KindUnknown:      {http.StatusNotFound, "not found"},
	admin.KindMethod:       {http.StatusMethodNotAllowed, "method not allowed"},
	admin.KindTooLarge:     {http.StatusRequestEntityTooLarge, "the body is too large"},
	admin.KindSlow:         {http.StatusRequestTimeout, "the body is too slow"},
	admin.KindMisdirected:  {http.StatusMisdirectedRequest, "not this instance's name"},
	admin.KindRefused:      {http.StatusConflict, "refused in this state"},
	admin.KindDuplicate:    {http.StatusConflict, "under way or done"},
	admin.KindDiffers:      {http.StatusConflict, "the run has another input"},
	admin.KindNotMaster:    {http.StatusConflict, "not the master"},
	admin.KindIneligible:   {http.StatusConflict, "may not become master"},
	admin.KindTimeout:      {http.StatusGatewayTimeout, "not done in time"},
	admin.KindFull:         {http.StatusServiceUnavailable, "no room now"},
	admin.KindBusy:         {http.StatusTooManyRequests, "too much at once"},
	admin.KindNoReplica:    {http.StatusServiceUnavailable, "no slave confirms it"},
	admin.KindUnavailable:  {http.StatusServiceUnavailable, "the instance is stopping"},
	admin.KindInternal:     {http.StatusInternalServerError, "internal error"},
}

type partialError struct {
	error
	n int
}

func (p partialError) Unwrap() error { return p.error }

// Partial returns the error of a batch request that failed after its first n items were accepted.
func Partial(err error, n int) error { return partialError{err, n} }

// ProblemOf returns err as a Problem.
func ProblemOf(err error) admin.Problem {
	p := admin.Problem{Kind: admin.KindOf(err), Detail: err.Error()}
	if e, ok := errors.AsType[*admin.Error](err); ok {
		p.Mend = e.Mend
		p.Remedy = e.Remedy
		p.State = e.State
	}
	if e, ok := errors.AsType[partialError](err); ok {
		p.Taken = &e.n
	}
	k, ok := kinds[p.Kind]
	if !ok {
		p.Kind = admin.KindInternal
		k = kinds[admin.KindInternal]
	}
	p.Status = k.status
	p.Title = k.title
	p.Type = "urn:interlok-ha:problem:" + string(p.Kind)
	return p
}
