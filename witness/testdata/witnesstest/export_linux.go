package witnesstest

import "github.com/interlok-ha/interlok-ha/witness/internal/witnesstest"

type (
	Server = witnesstest.Server
)

var (
	Etcd     = witnesstest.Etcd
	MariaDB  = witnesstest.MariaDB
	Postgres = witnesstest.Postgres
)
