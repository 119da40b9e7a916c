# Rules for Prometheus, which scrapes /metrics of all instances of a cluster.
#
# If a target has a label "cluster" of its own, Prometheus renames ours to "exported_cluster". The rules group by
# both, because two sites may each have a cluster of the same name.
groups:
  - name: interlok-ha
    rules:
      # Also when no instance is left, for a cluster that was there within the last day. A slave that knows a master
      # counts too, because the master may be at another site.
      - alert: InterlokHaNoMaster
        expr: |
          group by (cluster, exported_cluster) (last_over_time(interlok_ha_info[1d]))
            unless on (cluster, exported_cluster) (interlok_ha_info
              and on (job, instance) (interlok_ha_master == 1 or interlok_ha_master_known == 1))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The service of cluster {{ or $labels.exported_cluster $labels.cluster }} does not run, or no instance is reached
      - alert: InterlokHaServiceDown
        expr: |
          group by (cluster, exported_cluster) (interlok_ha_info
            and on (job, instance) interlok_ha_master == 1
            and on (job, instance) interlok_ha_problem{code="service-down"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The service of cluster {{ or $labels.exported_cluster $labels.cluster }} does not work on its master
      # Prometheus needs the reader's token for this metric.
      - alert: InterlokHaHalfDone
        expr: |
          max by (cluster, exported_cluster, workflow) ((interlok_ha_half_done_messages > 0)
            * on (job, instance) group_left (cluster, exported_cluster) interlok_ha_info)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Nobody works on {{ $value }} half-done messages of {{ $labels.workflow }} in cluster {{ or $labels.exported_cluster $labels.cluster }}; interlok-ha status says more
      - alert: InterlokHaInDoubt
        expr: |
          group by (cluster, exported_cluster) (interlok_ha_info
            and on (job, instance) interlok_ha_advice{code="in-doubt"} == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An effect of an unfinished message in cluster {{ or $labels.exported_cluster $labels.cluster }} may have happened; interlok-ha status says more
      - alert: InterlokHaProblem
        expr: |
          max by (cluster, exported_cluster, code) ((interlok_ha_problem == 1)
            * on (job, instance) group_left (cluster, exported_cluster) interlok_ha_info)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ or $labels.exported_cluster $labels.cluster }} has the problem {{ $labels.code }}; interlok-ha status says more
          # Generated from the table of problems in internal/admin/problems.go.
          description: >-
            {{- if eq $labels.code "service-down" -}}
            The service has been down for one and a half leases, even if the cause is maintenance. A service still counts as working while it finishes a timer's job or a workflow's steps before a planned stop.
            The first line of `interlok-ha status` says why.
            {{- else if eq $labels.code "flapping" -}}
            Masters have lost their role through a failure four times within ten minutes. Or the service has crashed three times, at intervals of at most two minutes. The problem clears by itself after a quiet period.
            Remove the cause that `interlok-ha history` or the service's log names.
            {{- else if eq $labels.code "no-master" -}}
            No master is known, no instance may become master, or a successor still copies the cache.
            Start or resume an instance that may become master, or wait for the copy.
            {{- else if eq $labels.code "two-masters" -}}
            Another instance is master too.
            Repair the network between the two, and set `failover.quorum`.
            {{- else if eq $labels.code "two-clusters" -}}
            Two separate clusters have the same name and cluster key. Each has its own cache, and each may run the service.
            Choose the cluster to discard. Stop its instances, move their state directories away, and start them again.
            {{- else if eq $labels.code "quorum-lost" -}}
            Too few voters are reachable. There is no master, unless one was forced with `promote --force`.
            Start the missing voters, or repair the network.
            {{- else if eq $labels.code "redundancy" -}}
            One more failure would stop the service, because the cluster has no vote to spare, or no slave can take over.
            Start the missing voter, or repair a slave.
            {{- else if eq $labels.code "member-gone" -}}
            An instance has disappeared without a graceful stop.
            Start it, or run `interlok-ha members rm NAME` if it will not return.
            {{- else if eq $labels.code "witness" -}}
            The witness database does not vote. Or the cluster has a witness machine, whose vote is useless because no quorum is set.
            Make the database reachable and writable, or set `failover.quorum`.
            {{- else if eq $labels.code "multicast" -}}
            No heartbeat has arrived since this instance started, or heartbeats arrive only by unicast.
            Make the switch forward the multicast group (IGMP snooping needs a querier), or list the machines in `failover.peers`.
            {{- else if eq $labels.code "unresolved" -}}
            A host name in `failover.peers` cannot be resolved. Or the cluster uses protocol 3.3, and a peer's pings do not arrive.
            Correct the name. If the cluster runs your DNS server, list IP addresses instead of names. In protocol 3.3, add each instance to `failover.tcp.peers` of the others.
            {{- else if eq $labels.code "peer-silent" -}}
            This instance expects heartbeats from a member or from a host in `failover.peers`, but has received none from it since starting.
            Start the silent instance, open the firewall, or add the source address of its heartbeats to `failover.peers`. If a member will not return, run `interlok-ha members rm NAME`.
            {{- else if eq $labels.code "key" -}}
            An instance of this cluster has a different cluster key, or none.
            If a second `init` has founded another cluster, discard one of the two. Otherwise give all instances the same key, and add a first key only as the manual says. Do not use `promote --force`.
            {{- else if eq $labels.code "generation" -}}
            The instances differ in `failover.cluster.generation`. Each generation can elect its own master, so the service may run twice.
            Stop the instances with the lower generation, and give them the higher one. Do not use `promote --force`.
            {{- else if eq $labels.code "cache-unreachable" -}}
            A slave cannot replicate the master's cache, because a port is closed, or the network is down or loses packets. Or the slave has been out of sync for 30 s without getting closer, and no other candidate is in sync. Or a successor is still copying the cache.
            Check the network's speed and MTU, and open the cache's port for TCP and UDP. You can choose that port with `failover.cache.bind`. If no slave reaches the master, run `interlok-ha switchover`, which can lose the writes that only the master has.
            {{- else if eq $labels.code "commit" -}}
            Writes cannot be committed, or are committed less safely than configured, for example only in memory. Or this instance does not take over, because another machine may have commits that it lacks.
            Start or repair the voters that keep a copy of the cache. If you run `promote --force` instead, you lose the writes that only those voters have.
            {{- else if eq $labels.code "entries-lost" -}}
            Cache entries were lost, or may have been, when this instance became master. Or this instance has rejoined with writes that the cluster lacks, or has found such writes in another state directory next to its own.
            Check what depended on the lost entries. The problem stays, even across restarts, until you run `interlok-ha acknowledge` on this instance.
            {{- else if eq $labels.code "address-in-use" -}}
            Another machine answers for a floating address, so clients may not reach the master.
            Remove the address from that machine. `interlok-ha status` on the master shows the machine's MAC address.
            {{- else if eq $labels.code "interface" -}}
            A network interface for heartbeats or for a floating address has no link. Or a floating address cannot be added, or a slave can no longer reach it. Or the machine's address has changed, and the cache cannot listen at the new one.
            Check the link and the switch port. The log says why the cache cannot listen.
            {{- else if eq $labels.code "clone" -}}
            Two running instances have the same name, or use copies of the same state directory.
            Give each its own `failover.name`. If the names differ, remove the clone's state directory.
            {{- else if eq $labels.code "fault" -}}
            This instance cannot take part in the election, or cannot save its state.
            Remove the cause that `interlok-ha status` names.
            {{- else if eq $labels.code "positions" -}}
            In protocol 3.3, two instances have the same slave position, or Java instances run incompatible versions of Interlok.
            Give each instance its own position. Do not mix Interlok before 3.8 with later versions.
            {{- else if eq $labels.code "quorum-differs" -}}
            The instances differ in `failover.quorum`.
            Set the same value on all instances.
            {{- else if eq $labels.code "standby" -}}
            The service is not ready on the master, a slave cannot start its command, or the candidates are configured with different services.
            Read the log of the instance that reports the problem. If the services differ, configure the same one on all candidates.
            {{- else if eq $labels.code "disk" -}}
            The state directory is slow, cannot be written, or would vanish with its container. Or the cache's file cannot be saved or compacted. Or that file could not be loaded, and was renamed to `cache.aside`.
            Repair a disk that is full, read-only or too slow. In a container, put the state directory on a volume. If there is a `cache.aside`, import it and then remove it.
            {{- else if eq $labels.code "memory" -}}
            This machine or its cgroup has no memory left, or too little for a copy of the cache. Or your own entries take three quarters of their room in the cache, or filled it within the last ten minutes.
            Add memory, adjust `failover.cache.max.bytes`, or remove entries.
            {{- else if eq $labels.code "fence" -}}
            The new master has not started the service, because `failover.fence.command` fails or is still running.
            Repair the fence command, or start the previous master again. Alternatively, switch that master's machine off, and run `interlok-ha fence confirm NAME`.
            {{- else if eq $labels.code "unit" -}}
            A systemd unit does not work, cannot be stopped, or could be active on two machines. Or the job of a systemd timer was interrupted.
            Run `interlok-ha status` on the machine that reports the problem, and follow its instructions.
            {{- else if eq $labels.code "notify" -}}
            The last run of `failover.notify.command` on this instance failed. It is not repeated.
            Do by hand what the command should have done, then run `interlok-ha acknowledge` on this instance.
            {{- else if eq $labels.code "stop-timeout" -}}
            The service on this instance did not stop in time, and was killed or cancelled.
            Check what it left unfinished. Raise `failover.workload.stop.timeout`, or run `interlok-ha acknowledge` on this instance. A longer timeout can make each handover longer.
            {{- else if eq $labels.code "voters" -}}
            The instances have not agreed on the voters yet.
            Start the remaining instances, or set `failover.voters`.
            {{- else if eq $labels.code "in-flight" -}}
            The number of messages in flight is close to `failover.cache.max.in.flight`, or a message is stuck. A stuck message keeps failing, has used up its tries, has an unfinished undo, or was not resumed after an interruption.
            Raise the limit if it is too low. For stuck messages, run `interlok-ha messages ls --state in-flight`, and check whether the steps under `DOUBT` took effect in the systems that they called. Then deliver each message again, or end it with `interlok-ha messages cancel ID`. Interlok keeps an interrupted file as `NAME.wip`. Remove its half-written output, and then rename the file with `mv -n`, which keeps a newer file of that name.
            {{- else if eq $labels.code "source" -}}
            A Kafka or NATS consumer has been unable to read, commit or acknowledge messages for a minute. Or a polled folder is missing, full, read-only or unresponsive, or lacks a file that is still in flight. Or a message of NATS is held back, because its id is known with another subject or payload. Only the master reports this problem.
            Remove the cause that `interlok-ha status` names, and the consumer continues by itself. If only the master is cut off from the broker, run `interlok-ha switchover`. If several NATS servers share a host name, set `nats.PingInterval`, so that the client leaves a dead server sooner.
            {{- else if eq $labels.code "undeclared" -}}
            A workflow has a producer, but does not declare what a repeated id means. So its producers are refused, and its messages fail. Only the master reports this problem.
            Add `profiler.Once()` or `profiler.Again()` to the workflow, or over HTTP the field `once`. The problem ends when the workflow begins with its declaration, or with `interlok-ha acknowledge`.
            {{- else if eq $labels.code "workflow" -}}
            Runs of a durable workflow are stuck. For example, they were given up, no program defines their workflow, or their order keys have caused a deadlock.
            Remove the cause that `interlok-ha messages show ID` names. If a run was given up, resume it with `interlok-ha messages retry ID`, or end it with `messages cancel ID`.
            {{- else if eq $labels.code "producer-waits" -}}
            The service cannot publish messages. Each publish first waits for a commit (the publish fence), and none of these commits has succeeded for a whole lease.
            Start a slave, or see in `interlok-ha cache stats` why none is in sync.
            {{- else if eq $labels.code "certificate" -}}
            The certificate of the HTTP API expires within two weeks.
            Replace the file that `failover.admin.tls.cert` names.
            {{- else if eq $labels.code "version" -}}
            A peer runs a release that may not share a cluster with this one, or the instances have been running different versions for a day.
            Upgrade all instances.
            {{- end }}
