// Package ping33 lets the tests of other folders use instance/internal/ping33.
package ping33

import "github.com/interlok-ha/interlok-ha/instance/internal/ping33"

var (
	Instance = ping33.Instance
	NewCodec = ping33.NewCodec
)
