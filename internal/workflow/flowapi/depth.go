package flowapi

import (
	"bytes"
	"fmt"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// MaxDepth is how deeply the arrays and objects of an input, a result or a signal may be nested.
const MaxDepth = admin.MaxDepth

// CheckDepth returns an error if a JSON value is nested more deeply than [MaxDepth].
func CheckDepth(what string, value []byte) error {
	// Each level needs a bracket, and counting those is many times faster than reading the value.
	if bytes.Count(value, []byte("["))+bytes.Count(value, []byte("{")) <= MaxDepth {
		return nil
	}

	if depth := admin.Depth(value); depth > MaxDepth {
		return fmt.Errorf("%s is nested %d deep as JSON, and the limit is %d; flatten it, or pass it as a text",
			what, depth, MaxDepth)
	}
	return nil
}
