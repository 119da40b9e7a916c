package franz

import (
	"context"
	"errors"
	"reflect"
	"runtime"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file recognises a record whose output a kgo.GroupTransactSession can still discard after its workflow has ended.

var errOnceInSession = errors.New("franz: profiler.Once would skip this record after its transaction is aborted: " +
	"remove profiler.Once from the workflow, because a GroupTransactSession already commits each record's output once")

// inSession reports whether a client belongs to a kgo.GroupTransactSession. The settings do not show that, because a
// program can give an ordinary client the same ones, and commit within its handler. The only sign is an option that
// kgo.NewGroupTransactSession adds, so inSession looks for an option whose function was defined in that constructor.
func inSession(cl *kgo.Client) bool {
	return cl.OptValue(kgo.TransactionalID) != "" && slices.ContainsFunc(cl.Opts(), func(opt kgo.Opt) bool {
		v := reflect.ValueOf(opt)
		if v.Kind() != reflect.Struct || v.NumField() == 0 || v.Field(0).Kind() != reflect.Func {
			return false
		}
		return strings.Contains(runtime.FuncForPC(v.Field(0).Pointer()).Name(), ".NewGroupTransactSession.")
	})
}

// noteSession records that the workflow in ctx produces with the client of a session.
func noteSession(ctx context.Context, session *kgo.Client) {
	if ctx == nil {
		return
	}
	if d, ok := ctx.Value(openWorkflowKey{}).(*openWorkflow); ok {
		d.session.Store(session)
	}
}

// committed reports whether a session has committed the offset of a record, and with it the record's output.
func committed(session *kgo.Client, r *kgo.Record) bool {
	return session.CommittedOffsets()[r.Topic][r.Partition].Offset > r.Offset
}
