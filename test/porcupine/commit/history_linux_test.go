package commit

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// operation is a request to a register, with its reply.
type operation struct {
	Request
	reply     Reply
	call, end int64 // by load.clock
	instance  string
	began     time.Time
}

// step returns whether the operation is possible on a register with this value, and the value after it.
func (op operation) step(value string) (bool, string) {
	switch {
	case op.Op == "get":
		return op.reply.Value == value, value
	case op.Op == "swap" && op.Old != value:
		return op.reply.Outcome != done, value
	}
	return op.reply.Outcome != changed, op.Value
}

// check reports whether the history of one register is linearizable. A write with an unknown outcome never returns,
// so it may take effect at any later time, or after everything else.
func check(initial string, history []operation) porcupine.CheckResult {
	var ops []porcupine.Operation
	for _, op := range history {
		if op.reply.Outcome == refused || op.reply.Outcome == unknown && op.Op == "get" {
			continue
		}
		if op.reply.Outcome == unknown {
			op.end = math.MaxInt64
		}
		ops = append(ops, porcupine.Operation{Input: op, Call: op.call, Return: op.end})
	}
	model := porcupine.Model{
		Init: func() any { return initial },
		Step: func(value, op, _ any) (bool, any) { return op.(operation).step(value.(string)) },
	}
	return porcupine.CheckOperationsTimeout(model, ops, patience)
}

func describe(history []operation) string {
	slices.SortFunc(history, func(a, b operation) int { return cmp.Compare(a.call, b.call) })
	var text strings.Builder
	for _, op := range history {
		at := op.began.Format("15:04:05.000")
		fmt.Fprintf(&text, "%s %d..%d %s %+v %+v\n", at, op.call, op.end, op.instance, op.Request, op.reply)
	}
	return text.String()
}

func TestCheckJudgesHistories(t *testing.T) {
	put := func(o outcome) operation {
		return operation{Request: Request{Op: "put", Value: "new"}, reply: Reply{Outcome: o}}
	}
	swap := func(old string, o outcome) operation {
		return operation{Request: Request{Op: "swap", Old: old, Value: "swapped"}, reply: Reply{Outcome: o}}
	}
	get := func(value string) operation {
		return operation{Request: Request{Op: "get"}, reply: Reply{done, value}}
	}
	for _, tt := range []struct {
		name    string
		history []operation
		want    porcupine.CheckResult
	}{
		{"an unknown put appears late", []operation{put(unknown), get("old"), get("new")}, porcupine.Ok},
		{"an unknown put never appears", []operation{put(unknown), get("old")}, porcupine.Ok},
		{"an unknown put fails a swap", []operation{put(unknown), swap("old", changed)}, porcupine.Ok},
		{"a put is lost", []operation{put(done), get("old")}, porcupine.Illegal},
		{"a read is undone", []operation{put(unknown), get("new"), get("old")}, porcupine.Illegal},
		{"a refused put appears", []operation{put(refused), get("new")}, porcupine.Illegal},
		{"a swap ignores a put", []operation{put(done), swap("old", done)}, porcupine.Illegal},
		{"a swap fails without cause", []operation{swap("old", changed)}, porcupine.Illegal},
	} {
		for i := range tt.history {
			tt.history[i].call, tt.history[i].end = int64(2*i), int64(2*i+1)
		}
		if got := check("old", tt.history); got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}
