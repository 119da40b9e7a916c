// Package workflows measures workflows in Go and Python beside DBOS Transact on PostgreSQL, in one run.
//
//	make bench-workflows
//
// Both sides sync each start and each result to the disk before it counts. Ours are three processes of package ha, of
// which two must have synced. DBOS has one PostgreSQL server with its default settings, on a Unix socket and without
// a replica. The steps do nothing, and each caller starts a run and waits for its result.
//
// The two sides take short turns, and each ratio is the median of the ratios within the rounds. They do not show what
// another disk reaches, nor what a network between the instances costs. The first run installs DBOS for Python with
// pip. Last, a cluster with 100,000 sleeping runs idles, and loses its master.
//
// Without -measure only our side runs, briefly. With -short there are fewer rounds and no sleeping runs. -profile DIR
// keeps CPU profiles of our master. -measure -run=Cost needs no DBOS, and shows what our master spends on a run.
package workflows
