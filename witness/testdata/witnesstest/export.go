// Package witnesstest lets the tests of other folders use witness/internal/witnesstest.
package witnesstest

import "github.com/interlok-ha/interlok-ha/witness/internal/witnesstest"

var Run = witnesstest.Run
