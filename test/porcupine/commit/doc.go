// Package commit checks the commit rule with real processes: programs of package ha, each in a network namespace
// and with a disk of its own. Several clusters run side by side; they are listed in setUps. It needs root, FUSE,
// nftables and PostgreSQL. Run it with `make commit`, or
//
//	go -C test/porcupine test -v -timeout=0 ./commit -faults=500 -seed=1
//
// A cluster plays rounds. In each round, clients put, swap, get and run fenced steps on whichever instance says that
// it is master, while up to three faults overlap. Then everything is healed, and the test checks that
//
//   - a master accepts writes again,
//   - it has every acknowledged put, and knows every message whose fenced step began,
//   - the history of the registers is linearizable,
//   - no instance has warned of a loss that it could rule out, and none has ended by itself.
//
// The seed decides the faults and the pauses between them. It does not decide who is master or how processes are
// scheduled, so a failure may need several runs. A failed cluster keeps its logs, and names their folder.
//
// # Switchovers
//
// With -switchovers=200, two further clusters play that many rounds of one switchover each. At a random moment of each
// switchover, a machine is killed, frozen or cut off, or loses power. In one of the two clusters, the master or the
// successor runs the latest release, which is built from the git history. If -switchovers is less than 10, the cluster
// with the latest release is left out.
//
// # Power cuts
//
// A state directory is a FUSE file system in the test's memory, so the product needs no hook. A sync takes some
// milliseconds there. A power cut drops
//
//   - what was written to a file since its last sync: all of it, or all after a random byte, or in reserved room
//     any of its sectors,
//   - every creation, renaming and removal since the last sync of the directory.
//
// Unsynced data survives a kill -9, as in a page cache, and a later power cut still drops it. A power cut does not
// reorder the writes that extend a file, overwrite half a sector, damage synced data, or change the kernel's boot id.
// The database of the witness is cut off by splits, but never loses power.
package commit
