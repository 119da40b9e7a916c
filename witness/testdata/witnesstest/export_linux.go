// Package witnesstest lets the tests of other folders use witness/internal/witnesstest.
package witnesstest

import "github.com/interlok-ha/interlok-ha/witness/internal/witnesstest"

type (
	Server = witnesstest.Server
)

var (
	Etcd     = witnesstest.Etcd
	MariaDB  = witnesstest.MariaDB
	Postgres = witnesstest.Postgres
	Run      = witnesstest.Run
)
