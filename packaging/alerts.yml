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
      - alert: InterlokHaProblem
        expr: |
          max by (cluster, exported_cluster, code) ((interlok_ha_problem == 1)
            * on (job, instance) group_left (cluster, exported_cluster) interlok_ha_info)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ or $labels.exported_cluster $labels.cluster }} has the problem {{ $labels.code }}; interlok-ha status says more
          # Generated from the table of problems in admin/problems.go.
          description: >-
            {{- if eq $labels.code "service-down" -}}
            The service has been down for one and a half leases, even if the cause is maintenance. The wait for a job or for steps before a planned stop does not count as downtime.
            The first line of `interlok-ha status` says why.
            {{- else if eq $labels.code "flapping" -}}
            Four terms have ended with a failure within ten minutes, or the service has crashed three times with at most two minutes in between. The problem clears when the time since the last failure exceeds the time between the failures.
            Remove the cause that `interlok-ha history` or the service's log names.
            {{- else if eq $labels.code "no-master" -}}
            No master is known, or no instance may become master.
            Start or resume an instance that may become master.
            {{- else if eq $labels.code "two-masters" -}}
            Another instance is master too.
            Repair the network between the two, and set `failover.quorum`.
            {{- else if eq $labels.code "two-clusters" -}}
            Two clusters were founded with one name and key. Each keeps its cache, and each may run the service.
            Choose the cluster to discard. Stop its instances, move their state directories away, and start them again.
            {{- else if eq $labels.code "quorum-lost" -}}
            Too few voters are reachable. There is no master, unless one was forced with `promote --force`.
            Start the missing voters, or repair the network.
            {{- else if eq $labels.code "redundancy" -}}
            One more failure stops the service: there are just enough votes, or no slave can do the work.
            Start the missing voter, or repair a slave.
            {{- else if eq $labels.code "member-gone" -}}
            An instance is gone and did not announce it.
            Start it, or run `interlok-ha members rm NAME` if it will not return.
            {{- else if eq $labels.code "witness" -}}
            The database gives no vote, or a witness runs in a cluster without a quorum.
            Make the database reachable and writable, or set `failover.quorum`.
            {{- else if eq $labels.code "multicast" -}}
            No heartbeat has arrived since this instance started, or heartbeats arrive only by unicast.
            Make the switch forward the group (IGMP snooping needs a querier), or set `failover.peers`.
            {{- else if eq $labels.code "unresolved" -}}
            A name in `failover.peers` has no address. Or, in protocol 3.3, a peer's pings do not arrive.
            Correct the name. If the cluster runs your DNS server, list IP addresses instead of names. In protocol 3.3, add each instance to `failover.tcp.peers` of the others.
            {{- else if eq $labels.code "peer-silent" -}}
            No heartbeat has arrived from a member, or a host in `failover.peers`, since this instance started.
            Start that instance, open the firewall, or put the address from which it sends into `failover.peers`. If a member will not return, run `interlok-ha members rm NAME`.
            {{- else if eq $labels.code "key" -}}
            An instance of this cluster has another key, or none.
            Give all instances the same key, except after a second `init`. Do not use `promote --force`.
            {{- else if eq $labels.code "generation" -}}
            An instance of this cluster has another `failover.cluster.generation`, so the service may run on both sides.
            Stop the instances with the lower generation, and give them the higher one. Do not use `promote --force`.
            {{- else if eq $labels.code "cache-unreachable" -}}
            A slave has no stream from the master: a port is closed, or the network is cut or loses packets.
            Repair the network and its MTU, or open the port for TCP and UDP; `failover.cache.bind` sets a fixed one. If no slave reaches the master, run `interlok-ha switchover`, which can lose the writes that only the master has.
            {{- else if eq $labels.code "commit" -}}
            Writes cannot be committed, or are committed less safely than the settings require. Or an instance with an outdated copy waits for the machine that has the committed entries.
            Start or repair the voters that keep a copy. `promote --force` discards the writes that only those voters have.
            {{- else if eq $labels.code "entries-lost" -}}
            Entries of the cache were lost, or may have been, when this instance became master. Or the cluster lacks writes that this instance had when it returned, or that are stored in a state directory beside its own.
            Check what depended on them, then run `interlok-ha acknowledge` on this instance.
            {{- else if eq $labels.code "address-in-use" -}}
            Another machine answers for a floating address, so clients may not reach the master.
            Remove the address from that machine. The master's status has its hardware address.
            {{- else if eq $labels.code "interface" -}}
            A network interface for heartbeats or for a floating address has no link. Or a floating address cannot be added, or no longer answers a slave. Or the cache cannot listen at a new address.
            Check the link and the switch port. The log says why the cache cannot listen.
            {{- else if eq $labels.code "clone" -}}
            Two live instances have one name, or copies of one state directory.
            Give each its own `failover.name`. If the names differ, remove the clone's state directory.
            {{- else if eq $labels.code "fault" -}}
            This instance cannot take part in the election, or cannot save its state.
            Remove the cause that `interlok-ha status` names.
            {{- else if eq $labels.code "positions" -}}
            In protocol 3.3, two instances have one position, or Java instances do not understand each other.
            Give each instance its own position. Do not mix Interlok before 3.8 with later versions.
            {{- else if eq $labels.code "quorum-differs" -}}
            An instance has another `failover.quorum`.
            Set the same value on all instances.
            {{- else if eq $labels.code "standby" -}}
            The master's service fails, has not passed a health check, has not called `interlok-ha wait`, or has no process in `failover.workload.cgroup` after a minute. Or a slave cannot start its command, for example because the program is missing. Or only some candidates have a command, or their units or floating addresses differ.
            Read the log of the instance that reports it, or give all candidates the same service.
            {{- else if eq $labels.code "disk" -}}
            The state directory is slow, cannot be written, or would vanish with its container. Or the copy of the cache is not kept on disk, its file cannot be compacted, or a file with entries was set aside.
            Repair a disk that is full, read-only or too slow. Give a container a volume. Import a file that was set aside, and remove it.
            {{- else if eq $labels.code "memory" -}}
            This machine or its cgroup has no memory left, or too little for a copy of the cache, or the maps of a Go program were full in the last ten minutes.
            Add memory, or adjust `failover.cache.max.bytes`.
            {{- else if eq $labels.code "fence" -}}
            The service waits, because `failover.fence.command` fails or still runs.
            Repair the command, start the previous master again, or switch it off and run `interlok-ha fence confirm NAME`.
            {{- else if eq $labels.code "unit" -}}
            A unit of systemd does not work, cannot be stopped, or could be active on two machines. Or the job of a timer was cut off.
            Do what `interlok-ha status` says on that machine.
            {{- else if eq $labels.code "notify" -}}
            The last run of `failover.notify.command` on this instance failed. It is not repeated.
            Do by hand what it does, then run `interlok-ha acknowledge` on this instance.
            {{- else if eq $labels.code "stop-timeout" -}}
            The service on this instance did not stop in time, and was killed or cancelled.
            Check what it left unfinished. Raise `failover.workload.stop.timeout`, or run `interlok-ha acknowledge` on this instance.
            {{- else if eq $labels.code "voters" -}}
            The instances have not agreed on the voters yet.
            Start the remaining instances, or set `failover.voters`.
            {{- else if eq $labels.code "in-flight" -}}
            The limit on messages in flight is almost reached, or a message is stuck. A stuck message keeps failing, has used up its tries, or has an undo that has not succeeded. Interrupted messages are also stuck if the service has not resumed them after 45 seconds. That wait is 15 minutes while the service processes one of them, and there is no wait after a network split.
            Ask the receivers of the steps under `DOUBT` in `interlok-ha messages ls --state in-flight`. Then deliver each message again, end it with `interlok-ha messages cancel ID`, or raise `failover.cache.max.in.flight`. `interlok-ha acknowledge ID` gives up a message that has used up `MaxDeliver`. A handler gives one up on purpose by returning `profiler.Permanent`.
            {{- else if eq $labels.code "source" -}}
            A consumer of Kafka or NATS has not been able to read, commit or acknowledge for a minute. That includes a deleted topic or stream, a paused consumer, and messages that nobody handles but that fill `MaxAckPending`. A folder has the problem if it is missing, full, read-only or hanging, or lacks a file that is in flight. Only the master reports it.
            Remove the cause that `interlok-ha status` names, and the consumer continues by itself. If only the master is cut off from the broker, run `interlok-ha switchover`. If several servers of NATS have one name, connect with `nats.PingInterval`, as the guide's program does.
            {{- else if eq $labels.code "workflow" -}}
            Runs of a workflow are stuck: they were given up, no program defines their workflow, their progress cannot be committed, or no slot or memory becomes free. Or a step has been running for very long, or a candidate's release is too old to resume the runs.
            Remove the cause that `interlok-ha messages show ID` names. A run that was given up stays until `interlok-ha messages retry ID` or `cancel ID`.
            {{- else if eq $labels.code "producer-waits" -}}
            No publish fence has succeeded for the length of a lease, so producers cannot publish.
            Start a slave, or see in `interlok-ha cache stats` why none is in sync.
            {{- else if eq $labels.code "certificate" -}}
            The certificate of the HTTP API expires within two weeks.
            Replace the file that `failover.admin.tls.cert` names.
            {{- else if eq $labels.code "version" -}}
            The instances have been running different versions for a day.
            Upgrade all instances.
            {{- end }}
