package admin

import "slices"

// Codes of problems. [ProblemTable] explains them. More may be added.
const (
	ProblemServiceDown      = "service-down"
	ProblemFlapping         = "flapping"
	ProblemNoMaster         = "no-master"
	ProblemTwoMasters       = "two-masters"
	ProblemTwoClusters      = "two-clusters"
	ProblemQuorumLost       = "quorum-lost"
	ProblemRedundancy       = "redundancy"
	ProblemMemberGone       = "member-gone"
	ProblemWitness          = "witness"
	ProblemMulticast        = "multicast"
	ProblemUnresolved       = "unresolved"
	ProblemPeerSilent       = "peer-silent"
	ProblemKey              = "key"
	ProblemGeneration       = "generation"
	ProblemCacheUnreachable = "cache-unreachable"
	ProblemCommit           = "commit"
	ProblemEntriesLost      = "entries-lost"
	ProblemAddressInUse     = "address-in-use"
	ProblemInterface        = "interface"
	ProblemClone            = "clone"
	ProblemFault            = "fault"
	ProblemPositions        = "positions"
	ProblemQuorumDiffers    = "quorum-differs"
	ProblemStandby          = "standby"
	ProblemDisk             = "disk"
	ProblemMemory           = "memory"
	ProblemFence            = "fence"
	ProblemUnit             = "unit"
	ProblemNotify           = "notify"
	ProblemStopTimeout      = "stop-timeout"
	ProblemVoters           = "voters"
	ProblemInFlight         = "in-flight"
	ProblemSource           = "source"
	ProblemUndeclared       = "undeclared"
	ProblemWorkflow         = "workflow"
	ProblemProducerWaits    = "producer-waits"
	ProblemCertificate      = "certificate"
	ProblemVersion          = "version"
)

// Codes of advice.
const (
	AdviceKeyUnset    = "key-unset"
	AdviceQuorumUnset = "quorum-unset"
	AdviceNameUnset   = "name-unset"   // a container without failover.name cannot be told from a clone of its disk
	AdviceIDUnset     = "id-unset"     // the settings have a quorum, but no failover.cluster.id
	AdviceQuorumLow   = "quorum-low"   // there are enough spares for a greater quorum
	AdviceRemovedRuns = "removed-runs" // a removed member has not been stopped
	AdviceJavaNext    = "java-next"    // a Java instance is the successor, so a handover is as slow as a takeover

	AdviceRestartDue = "restart-due" // the settings file differs from the settings in use

	AdviceReloadDue      = "reload-due"      // the key file differs from the keys in use
	AdviceSettingsDiffer = "settings-differ" // the instances differ in a setting, or in their keys

	AdviceReloadFailed = "reload-failed" // a file with keys, a token or a certificate could not be read again

	AdviceWitnessForgot = "witness-forgot" // the witness's database has lost writes

	AdviceAddressSilent = "address-silent" // the master has never answered this slave on a floating address

	AdvicePortClosed = "port-closed" // the cache of a running peer accepts no connection from this instance

	AdviceFailbackWaits = "failback-waits" // a failback is postponed
	AdviceLeaseShort    = "lease-short"    // a short silence has ended a term

	AdviceJobFailed    = "job-failed"    // the last run of a timer's job has failed
	AdviceJobSkipped   = "job-skipped"   // the job of a timer fell due while the master changed
	AdviceTimerDiffers = "timer-differs" // a timer does not behave as it would outside the cluster
	AdviceSystemdSlow  = "systemd-slow"  // systemd was slow to accept a request
	AdviceUnitStopped  = "unit-stopped"  // a stop by hand has ended a term

	AdviceUnfinished     = "unfinished"      // a delivery hangs, may be half done, or was refused by a stop
	AdviceRetentionShort = "retention-short" // finished runs or messages are evicted within an hour

	// AdviceSourceMissing says that a consumer waits for a topic or stream that it has never read.
	AdviceSourceMissing = "source-missing"
	// AdviceSourceDiffers says that a consumer has another filter on the server than in the program, that a broker has
	// delivered one id with two payloads, or that a polled folder may have missed data.
	AdviceSourceDiffers = "source-differs"

	AdviceMessagesDropped = "messages-dropped" // inherited messages have failed, and no source repeats them

	AdviceEntriesUnconfirmed = "entries-unconfirmed" // without a quorum, a new master cannot rule out a loss
)

// ProblemEntry explains one problem code.
type ProblemEntry struct {
	Code    string
	Meaning string
	Remedy  string
	// Manual is the page of the manual that says more, with an optional anchor. It may be empty.
	Manual string
}

// ProblemTable returns an entry for each problem code.
func ProblemTable() []ProblemEntry { return slices.Clone(problemTable) }

// Problems returns the codes of all problems.
func Problems() []string {
	var codes []string
	for _, p := range problemTable {
		codes = append(codes, p.Code)
	}
	return codes
}

// problemTable is the only list of problems. The metric interlok_ha_problem has a series for each entry. After a
// change, `make reference` writes openapi.json, packaging/alerts.yml and docs/reference/problems.md again.
// Package instance/internal/diagnose finds the problems.
var problemTable = []ProblemEntry{
	{
		Code: ProblemServiceDown,
		Meaning: "The service has been down for one and a half leases, even if the cause is maintenance. A service " +
			"still counts as working while it finishes a timer's job or a workflow's steps before a planned stop.",
		Remedy: "The first line of `interlok-ha status` says why.",
		Manual: "operating.md#see-the-state",
	},
	{
		Code: ProblemFlapping,
		Meaning: "Masters have lost their role through a failure four times within ten minutes. Or the service has " +
			"crashed three times, at intervals of at most two minutes. The problem clears by itself after a quiet " +
			"period.",
		Remedy: "Remove the cause that `interlok-ha history` or the service's log names.",
	},
	{
		Code:    ProblemNoMaster,
		Meaning: "No master is known, no instance may become master, or a successor still copies the cache.",
		Remedy:  "Start or resume an instance that may become master, or wait for the copy.",
		Manual:  "recover.md#other-symptoms",
	},
	{
		Code:    ProblemTwoMasters,
		Meaning: "Another instance is master too.",
		Remedy:  "Repair the network between the two, and set `failover.quorum`.",
		Manual:  "setup.md#who-votes",
	},
	{
		Code: ProblemTwoClusters,
		Meaning: "Two separate clusters have the same name and cluster key. Each has its own cache, and each may run " +
			"the service.",
		Remedy: "Choose the cluster to discard. Stop its instances, move their state directories away, and start " +
			"them again.",
		Manual: "recover.md",
	},
	{
		Code:    ProblemQuorumLost,
		Meaning: "Too few voters are reachable. There is no master, unless one was forced with `promote --force`.",
		Remedy:  "Start the missing voters, or repair the network.",
		Manual:  "recover.md",
	},
	{
		Code: ProblemRedundancy,
		Meaning: "One more failure would stop the service, because the cluster has no vote to spare, or no slave can " +
			"take over.",
		Remedy: "Start the missing voter, or repair a slave.",
		Manual: "recover.md#other-symptoms",
	},
	{
		Code:    ProblemMemberGone,
		Meaning: "An instance has disappeared without a graceful stop.",
		Remedy:  "Start it, or run `interlok-ha members rm NAME` if it will not return.",
		Manual:  "recover.md",
	},
	{
		Code: ProblemWitness,
		Meaning: "The witness database does not vote. Or the cluster has a witness machine, whose vote is useless " +
			"because no quorum is set.",
		Remedy: "Make the database reachable and writable, or set `failover.quorum`.",
		Manual: "witness.md",
	},
	{
		Code:    ProblemMulticast,
		Meaning: "No heartbeat has arrived since this instance started, or heartbeats arrive only by unicast.",
		Remedy: "Make the switch forward the multicast group (IGMP snooping needs a querier), or list the machines " +
			"in `failover.peers`.",
	},
	{
		Code: ProblemUnresolved,
		Meaning: "A host name in `failover.peers` cannot be resolved. Or the cluster uses protocol 3.3, and a peer's " +
			"pings do not arrive.",
		Remedy: "Correct the name. If the cluster runs your DNS server, list IP addresses instead of names. " +
			"In protocol 3.3, add each instance to `failover.tcp.peers` of the others.",
	},
	{
		Code: ProblemPeerSilent,
		Meaning: "This instance expects heartbeats from a member or from a host in `failover.peers`, but has " +
			"received none from it since starting.",
		Remedy: "Start the silent instance, open the firewall, or add the source address of its heartbeats to " +
			"`failover.peers`. If a member will not return, run `interlok-ha members rm NAME`.",
		Manual: "setup.md#network-and-firewall",
	},
	{
		Code:    ProblemKey,
		Meaning: "An instance of this cluster has a different cluster key, or none.",
		Remedy: "If a second `init` has founded another cluster, discard one of the two. Otherwise give all " +
			"instances the same key, and add a first key only as the manual says. Do not use `promote --force`.",
		Manual: "operating.md#change-the-key",
	},
	{
		Code: ProblemGeneration,
		Meaning: "The instances differ in `failover.cluster.generation`. Each generation can elect its own master, " +
			"so the service may run twice.",
		Remedy: "Stop the instances with the lower generation, and give them the higher one. " +
			"Do not use `promote --force`.",
		Manual: "recover.md#tokens-went-back",
	},
	{
		Code: ProblemCacheUnreachable,
		Meaning: "A slave cannot replicate the master's cache, because a port is closed, or the network is down or " +
			"loses packets. Or the slave has been out of sync for 30 s without getting closer, and no other " +
			"candidate is in sync. Or a successor is still copying the cache.",
		Remedy: "Check the network's speed and MTU, and open the cache's port for TCP and UDP. You can choose " +
			"that port with `failover.cache.bind`. If no slave reaches the master, run `interlok-ha switchover`, " +
			"which can lose the writes that only the master has.",
	},
	{
		Code: ProblemCommit,
		Meaning: "Writes cannot be committed, or are committed less safely than configured, for example only in " +
			"memory. Or this instance does not take over, because another machine may have commits that it lacks.",
		Remedy: "Start or repair the voters that keep a copy of the cache. If you run `promote --force` instead, " +
			"you lose the writes that only those voters have.",
		Manual: "guarantees.md#what-a-put-promises",
	},
	{
		Code: ProblemEntriesLost,
		Meaning: "Cache entries were lost, or may have been, when this instance became master. Or this instance has " +
			"rejoined with writes that the cluster lacks, or has found such writes in another state directory next " +
			"to its own.",
		Remedy: "Check what depended on the lost entries. The problem stays, even across restarts, until you run " +
			"`interlok-ha acknowledge` on this instance.",
		Manual: "guarantees.md#what-a-put-promises",
	},
	{
		Code:    ProblemAddressInUse,
		Meaning: "Another machine answers for a floating address, so clients may not reach the master.",
		Remedy: "Remove the address from that machine. `interlok-ha status` on the master shows the machine's MAC " +
			"address.",
		Manual: "addresses.md",
	},
	{
		Code: ProblemInterface,
		Meaning: "A network interface for heartbeats or for a floating address has no link. Or a floating address " +
			"cannot be added, or a slave can no longer reach it. Or the machine's address has changed, and the cache " +
			"cannot listen at the new one.",
		Remedy: "Check the link and the switch port. The log says why the cache cannot listen.",
		Manual: "addresses.md#when-an-address-does-not-answer",
	},
	{
		Code:    ProblemClone,
		Meaning: "Two running instances have the same name, or use copies of the same state directory.",
		Remedy:  "Give each its own `failover.name`. If the names differ, remove the clone's state directory.",
	},
	{
		Code:    ProblemFault,
		Meaning: "This instance cannot take part in the election, or cannot save its state.",
		Remedy:  "Remove the cause that `interlok-ha status` names.",
	},
	{
		Code: ProblemPositions,
		Meaning: "In protocol 3.3, two instances have the same slave position, or Java instances run incompatible " +
			"versions of Interlok.",
		Remedy: "Give each instance its own position. Do not mix Interlok before 3.8 with later versions.",
		Manual: "migrating-from-interlok.md",
	},
	{
		Code:    ProblemQuorumDiffers,
		Meaning: "The instances differ in `failover.quorum`.",
		Remedy:  "Set the same value on all instances.",
	},
	{
		Code: ProblemStandby,
		Meaning: "The service is not ready on the master, a slave cannot start its command, or the candidates are " +
			"configured with different services.",
		Remedy: "Read the log of the instance that reports the problem. If the services differ, configure the same " +
			"one on all candidates.",
		Manual: "command.md",
	},
	{
		Code: ProblemDisk,
		Meaning: "The state directory is slow, cannot be written, or would vanish with its container. Or the cache's " +
			"file cannot be saved or compacted. Or that file could not be loaded, and was renamed to `cache.aside`.",
		Remedy: "Repair a disk that is full, read-only or too slow. In a container, put the state directory on a " +
			"volume. If there is a `cache.aside`, import it and then remove it.",
		Manual: "cache.md#on-disk",
	},
	{
		Code: ProblemMemory,
		Meaning: "This machine or its cgroup has no memory left, or too little for a copy of the cache. Or your own " +
			"entries take three quarters of their room in the cache, or filled it within the last ten minutes.",
		Remedy: "Add memory, adjust `failover.cache.max.bytes`, or remove entries.",
		Manual: "cache.md#memory",
	},
	{
		Code: ProblemFence,
		Meaning: "The new master has not started the service, because `failover.fence.command` fails or is still " +
			"running.",
		Remedy: "Repair the fence command, or start the previous master again. Alternatively, switch that master's " +
			"machine off, and run `interlok-ha fence confirm NAME`.",
		Manual: "guarantees.md#the-fence-command",
	},
	{
		Code: ProblemUnit,
		Meaning: "A systemd unit does not work, cannot be stopped, or could be active on two machines. Or the job of " +
			"a systemd timer was interrupted.",
		Remedy: "Run `interlok-ha status` on the machine that reports the problem, and follow its instructions.",
		Manual: "services.md#while-it-runs",
	},
	{
		Code:    ProblemNotify,
		Meaning: "The last run of `failover.notify.command` on this instance failed. It is not repeated.",
		Remedy:  "Do by hand what the command should have done, then run `interlok-ha acknowledge` on this instance.",
		Manual:  "monitor.md#notifications",
	},
	{
		Code:    ProblemStopTimeout,
		Meaning: "The service on this instance did not stop in time, and was killed or cancelled.",
		Remedy: "Check what it left unfinished. Raise `failover.workload.stop.timeout`, or run " +
			"`interlok-ha acknowledge` on this instance. A longer timeout can make each handover longer.",
		Manual: "command.md#how-it-ends",
	},
	{
		Code:    ProblemVoters,
		Meaning: "The instances have not agreed on the voters yet.",
		Remedy:  "Start the remaining instances, or set `failover.voters`.",
		Manual:  "setup.md#who-votes",
	},
	{
		Code: ProblemInFlight,
		Meaning: "The number of messages in flight is close to `failover.cache.max.in.flight`, or a message is " +
			"stuck. A stuck message keeps failing, has used up its tries, has an unfinished undo, or was not resumed " +
			"after an interruption.",
		Remedy: "Raise the limit if it is too low. For stuck messages, run `interlok-ha messages ls --state " +
			"in-flight`, and check whether the steps under `DOUBT` took effect in the systems that they called. Then " +
			"deliver each message again, or end it with `interlok-ha messages cancel ID`. Interlok keeps an " +
			"interrupted file as `NAME.wip`. Remove its half-written output, and then rename the file with `mv -n`, " +
			"which keeps a newer file of that name.",
		Manual: "messages.md#a-message-that-is-stuck",
	},
	{
		Code: ProblemSource,
		Meaning: "A Kafka or NATS consumer has been unable to read, commit or acknowledge messages for a minute. Or " +
			"a polled folder is missing, full, read-only or unresponsive, or lacks a file that is still in flight. " +
			"Or a message of NATS is held back, because its id is known with another subject or payload. " +
			"Only the master reports this problem.",
		Remedy: "Remove the cause that `interlok-ha status` names, and the consumer continues by itself. If only " +
			"the master is cut off from the broker, run `interlok-ha switchover`. If several NATS servers share a " +
			"host name, set `nats.PingInterval`, so that the client leaves a dead server sooner.",
		Manual: "messages.md#a-source-that-cannot-be-read",
	},
	{
		Code: ProblemUndeclared,
		Meaning: "A workflow has a producer, but does not declare what a repeated id means. So its producers are " +
			"refused, and its messages fail. Only the master reports this problem.",
		Remedy: "Add `profiler.Once()` or `profiler.Again()` to the workflow, or over HTTP the field `once`. The " +
			"problem ends when the workflow begins with its declaration, or with `interlok-ha acknowledge`.",
		Manual: "reference/hooks.md#begin-once",
	},
	{
		Code: ProblemWorkflow,
		Meaning: "Runs of a durable workflow are stuck. For example, they were given up, no program defines " +
			"their workflow, or their order keys have caused a deadlock.",
		Remedy: "Remove the cause that `interlok-ha messages show ID` names. If a run was given up, resume it with " +
			"`interlok-ha messages retry ID`, or end it with `messages cancel ID`.",
		Manual: "workflows.md#when-a-run-fails",
	},
	{
		Code: ProblemProducerWaits,
		Meaning: "The service cannot publish messages. Each publish first waits for a commit (the publish fence), " +
			"and none of these commits has succeeded for a whole lease.",
		Remedy: "Start a slave, or see in `interlok-ha cache stats` why none is in sync.",
		Manual: "reference/hooks.md#the-publish-fence",
	},
	{
		Code:    ProblemCertificate,
		Meaning: "The certificate of the HTTP API expires within two weeks.",
		Remedy:  "Replace the file that `failover.admin.tls.cert` names.",
	},
	{
		Code: ProblemVersion,
		Meaning: "A peer runs a release that may not share a cluster with this one, " +
			"or the instances have been running different versions for a day.",
		Remedy: "Upgrade all instances.",
		Manual: "upgrade.md",
	},
}
