// Package workflows measures workflows of package flow beside DBOS Transact for Go on PostgreSQL, in one run.
//
//	make bench-workflows
//
// Both sides sync each start and each result to the disk before it counts. Ours are three processes of package ha, of
// which two must have synced. DBOS has one PostgreSQL server with its default settings, on a Unix socket and without
// a replica. The steps do nothing, and each caller starts a run and waits for its result.
//
// The two sides take short turns, and the bars apply to the medians of the ratios within each round. They do not tell
// what another disk reaches, nor what a network between the instances costs.
//
// Without -measure only our side runs, briefly, and nothing is judged by time. With -short there are few rounds, and
// only a result far below its bar fails. -profile DIR keeps CPU profiles of our master.
package workflows
