package flowapi

import (
	"bytes"
	"fmt"
)

// MaxDepth is how deeply the arrays and objects of an input, a result or a signal may be nested. Python reads a value
// by recursion, with up to eight frames for each level, and allows 1,000 frames.
const MaxDepth = 100

// CheckDepth returns an error if a JSON value is nested more deeply than [MaxDepth].
func CheckDepth(what string, value []byte) error {
	// Each level needs a bracket, and counting those is many times faster than reading the value.
	if bytes.Count(value, []byte("["))+bytes.Count(value, []byte("{")) <= MaxDepth {
		return nil
	}

	if depth := Depth(value); depth > MaxDepth {
		return fmt.Errorf("%s is nested %d deep as JSON, and the limit is %d; flatten it, or pass it as a text",
			what, depth, MaxDepth)
	}
	return nil
}

// Depth returns how deeply the arrays and objects of a JSON value are nested.
func Depth(value []byte) (deepest int) {
	depth := 0
	inText := false
	for i := 0; i < len(value); i++ {
		switch c := value[i]; {
		case c == '\\': // The next byte is escaped.
			i++
		case c == '"':
			inText = !inText
		case inText:
		case c == '[', c == '{':
			depth++
			deepest = max(deepest, depth)
		case c == ']', c == '}':
			depth--
		}
	}
	return deepest
}
