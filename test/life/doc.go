// Package life plays the whole life of a cluster with real processes, and judges it from outside.
//
// A life is a set-up and some steps. A step has a procedure of the manual, faults, or both at once. A seed draws a
// life, and a red run prints it as text, which plays it again. The text decides the targets and the times, but not
// how processes are scheduled, so a rare violation may need several runs. It keeps the logs; begin with story.log.
//
// The service writes a journal: that it runs, and which puts, removals, reads and fenced messages were acknowledged.
// By that journal and the status of each instance, the test checks six promises:
//
//	one     With a quorum two services never work at once, and tokens grow. A host on which both the instance and
//	        its keeper are frozen is exempt, and so is a function of package ha whose process has stalled.
//	        A unit has a timer, and no due time of it has two jobs.
//	kept    Nothing acknowledged is lost, and the history of a register is linearizable. Where the manual allows a
//	        loss with a warning, there is a warning. Each run of a workflow that was started ends, no completed
//	        step runs again, and each due time of a schedule has one run. Runs with one order key work one at a
//	        time, in the order of their starts, while some are cancelled and retried.
//	gone    With a quorum and synchronous puts, a removed entry or an evicted run never returns, even if a deposed
//	        master does. Steps that may lose entries are exempt.
//	back    While a majority and a candidate live, the service works again within ten leases.
//	calm    A procedure restarts the service only when it stops the master, and a slave's fault never does. A
//	        planned hand-over repeats no step of a workflow.
//	honest  No status is green once the service has been down or has run twice for three leases, of which the first
//	        is needed to notice it. Every status is green once all is well. With a quorum, a procedure
//	        without faults raises no warning of a loss.
//
// With a quorum, one, kept and gone hold under any load. The other bounds are measured by a clock that runs slower
// when the test itself is woken late. A stall of 250 ms excuses a bound that it falls into, and calm in its step. It
// excuses kept without a quorum, where a master goes on alone when its slaves are late. A step that needs such an
// excuse is not judged. The test prints how many are, and a series of drawn lives is red below nine tenths. Any other
// series is red below half. A life without a judged step is played again, and is red after the third time.
//
// Three of four drawn lives are set up by the program's own init and join, some by those of the latest release. Nobody
// edits their failover.peers, and after each step members ls has to show their machines. In the others the test writes
// the settings, without a cluster id.
//
// Each host has its own network card, processes, host name, boot id and disk. The disk is in memory and loses nothing
// in a power cut; test/porcupine/commit has disks that do. The test needs root, nftables and PostgreSQL.
//
// The service is a command, a unit of systemd, a function of package ha, or the program of docs/library.md. That
// writes no journal, so a client reports for it, and one is not checked there. The others can run workflows in Go, and
// a command can run them in Python.
//
// Start with plan_linux_test.go for the text of a life, and with the tables of procedures and of faults.
package life
