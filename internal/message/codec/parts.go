package codec

import (
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// A journal and a call show only in an effect's name and id that it belongs to a part of profiler.Each. A part has the
// name of its checkpoint, and its number as its id. The id of an effect inside a part begins with record.InnerPrefix.

// SetPart sets Part and IsPart of an effect in a message with these checkpoints.
func SetPart(e *record.Effect, checkpoints []*record.Checkpoint) {
	for _, p := range checkpoints {
		if number, isPart := PartNumber(p.Name, e.Name, e.ID); number > 0 {
			e.Part = record.Part{Each: p.Name, Number: number}
			e.IsPart = isPart
			return
		}
	}
}

// PartNumber returns to which part of the checkpoint with the name each an effect belongs, or 0. isPart says that the
// effect is that part itself, and does not run inside it.
func PartNumber(each, name, id string) (number uint64, isPart bool) {
	if rest, hasName := strings.CutPrefix(id, each); hasName && strings.HasPrefix(rest, "#") {
		if digits, _, isInside := strings.Cut(rest[1:], "/"); isInside {
			return parsePartNumber(digits), false
		}
	}

	if name == each {
		number = parsePartNumber(id)
	}
	return number, number > 0
}

// parsePartNumber returns 0 for a text that is no number. It refuses leading zeros too, because two effects would then
// share a number.
func parsePartNumber(digits string) uint64 {
	number, err := strconv.ParseUint(digits, 10, 63)
	if err != nil || digits[0] == '0' {
		return 0
	}
	return number
}
