package runs

import (
	"fmt"
	"net/url"
	"strings"
	"unicode"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

var escapeStep = strings.NewReplacer("%", "%25", "/", "%2F")

// stepKey returns the idempotency key of a step. A key that is no valid HTTP header is percent-encoded, and begins with
// a slash, which no other key does. A run that is stored without ASCIIKeys keeps its plain keys.
func (r *Record) stepKey(slot string) string {
	key := r.Message.ID[len(codec.RunPrefix):] + "/" + escapeStep.Replace(slot)
	valid := key[0] != ' ' && !strings.ContainsFunc(key, func(c rune) bool { return c > unicode.MaxASCII })
	if valid || !r.ASCIIKeys {
		return key
	}

	encoded := []byte{'/'}
	for _, c := range []byte(key) {
		if c > unicode.MaxASCII || c == '%' {
			encoded = fmt.Appendf(encoded, "%%%02X", c)
		} else {
			encoded = append(encoded, c)
		}
	}
	return string(encoded)
}

// parentOf returns the key of a child's parent, and the signal with which the parent receives the child's end. The id
// of a child is the idempotency key of the step that has started it. If the id has an alias, parent is the key of no
// run; see chain.go.
func parentOf(child string) (parent, signal string) {
	_, id, _ := strings.Cut(child[len(codec.RunPrefix):], "/")
	return SplitStepKey(id)
}

// SplitStepKey splits the idempotency key of a step into the key of its run and the rest.
func SplitStepKey(key string) (run, step string) {
	cut := strings.LastIndexByte(key, '/')
	run, encoded := strings.CutPrefix(key[:max(0, cut)], "/")
	if encoded {
		run, _ = url.PathUnescape(run) // a malformed key names no run
	}
	return codec.RunPrefix + run, key[cut+1:]
}

// runOf returns the workflow and the id of the run with this key.
func runOf(key string) flowapi.Run {
	workflow, id, _ := strings.Cut(strings.TrimPrefix(key, codec.RunPrefix), "/")
	return flowapi.Run{Workflow: workflow, ID: id}
}

// signalOf returns the signal with which the parent of a child receives its end.
func signalOf(child string) string { return child[strings.LastIndexByte(child, '/')+1:] }
