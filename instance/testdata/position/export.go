// Package position lets the tests of other folders use instance/internal/position.
package position

import "github.com/interlok-ha/interlok-ha/instance/internal/position"

type (
	Config  = position.Config
	Machine = position.Machine
)

var (
	New = position.New
)
