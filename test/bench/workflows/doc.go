// Package workflows measures a cluster with 100,000 sleeping runs, which idles and then loses its master.
//
//	make bench-workflows
//
// -profile DIR keeps CPU profiles of the idle master. Package table has the rates of workflows.
package workflows
