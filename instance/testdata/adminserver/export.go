// Package adminserver lets the tests of other folders use instance/internal/adminserver.
package adminserver

import "github.com/interlok-ha/interlok-ha/instance/internal/adminserver"

type (
	Caches   = adminserver.Caches
	Config   = adminserver.Config
	Instance = adminserver.Instance
)

var (
	New = adminserver.New
)
