#!/bin/bash
# A Kubernetes cluster of real nodes, in network namespaces that have no link to the outside.
#
#   cluster.sh up             starts the control plane, CoreDNS and three nodes
#   cluster.sh load FILE      imports an image on every node
#   cluster.sh off NODE       cuts the power of a node, such as node1
#   cluster.sh on NODE        boots it
#   cluster.sh down
#
# $CLUSTER is a folder with a short path for the state, and has the image pause.tar. The names of the namespaces begin
# with $NAMESPACES. The programs of Kubernetes are in the PATH.
set -eu
self=$(realpath "$0")
nodes=(node1 node2 node3)
export KUBECONFIG=$CLUSTER/kubeconfig
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY

inside() { nsenter --net="/run/netns/$NAMESPACES-$1" "${@:2}"; }
kubectl() { inside control kubectl --cache-dir="$CLUSTER/cache" "$@"; }
daemon() { setsid nsenter --net="/run/netns/$NAMESPACES-control" "$@" >"$CLUSTER/$1.log" 2>&1 </dev/null & }

# await COMMAND... repeats a command until it succeeds, for five minutes at most.
await() {
	local deadline=$((SECONDS + 300))
	until "$@" >/dev/null 2>&1; do
		((SECONDS < deadline)) || { echo "this did not succeed in time: $*" >&2; return 1; }
		sleep 1
	done
}

# own_cgroups prints the folder of the caller's cgroup in each hierarchy.
own_cgroups() {
	local controllers path
	while IFS=: read -r _ controllers path; do
		if [ -n "$controllers" ]; then
			echo "/sys/fs/cgroup/${controllers#name=}$path"
		elif [ -d /sys/fs/cgroup/unified ]; then
			echo "/sys/fs/cgroup/unified$path"
		else
			echo /sys/fs/cgroup # only a cgroup without processes, or the root, can pass controllers on
		fi
	done </proc/self/cgroup
}

start_control_plane() {
	local token certificate=$CLUSTER/tls.crt key=$CLUSTER/tls.key
	ip netns add "$NAMESPACES-control"
	inside control sh -ec 'ip link set lo up; ip link add switch up type bridge mcast_snooping 0
		ip addr add 192.0.2.100/24 dev switch; sysctl -qw net.ipv4.ip_forward=1'
	openssl req -x509 -newkey rsa:2048 -nodes -keyout "$key" -out "$certificate" -days 2 -subj /CN=kubernetes \
		-addext 'subjectAltName=IP:192.0.2.100,IP:198.19.0.1' 2>/dev/null
	token=$(openssl rand -hex 16)
	echo "$token,admin,admin,system:masters" >"$CLUSTER/tokens"
	cat >"$KUBECONFIG" <<-END
		apiVersion: v1
		kind: Config
		current-context: test
		clusters: [{name: test, cluster: {server: "https://192.0.2.100:6443", certificate-authority: $certificate}}]
		users: [{name: admin, user: {token: "$token"}}]
		contexts: [{name: test, context: {cluster: test, user: admin}}]
	END
	daemon etcd --data-dir="$CLUSTER/etcd" --listen-client-urls=http://127.0.0.1:2379 \
		--advertise-client-urls=http://127.0.0.1:2379 --listen-peer-urls=http://127.0.0.1:2380
	daemon kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=192.0.2.100 \
		--advertise-address=192.0.2.100 --service-cluster-ip-range=198.19.0.0/24 --token-auth-file="$CLUSTER/tokens" \
		--authorization-mode=RBAC --tls-cert-file="$certificate" --tls-private-key-file="$key" --cert-dir="$CLUSTER" \
		--service-account-key-file="$certificate" --service-account-signing-key-file="$key" \
		--service-account-issuer=https://kubernetes.default.svc --kubelet-preferred-address-types=InternalIP
	await kubectl get --raw /readyz
	daemon kube-controller-manager --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0 \
		--root-ca-file="$certificate" --service-account-private-key-file="$key" --flex-volume-plugin-dir="$CLUSTER/flex"
	daemon kube-scheduler --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0
	# As with kubeadm's defaults, every answer is cached for 30 s, also that a name does not exist.
	cat >"$CLUSTER/Corefile" <<-END
		.:53 {
			bind 192.0.2.100
			kubernetes cluster.local {
				kubeconfig $KUBECONFIG test
				ttl 30
			}
			cache 30
		}
	END
	daemon coredns -conf "$CLUSTER/Corefile"
}

# volumes prints a default StorageClass and its volumes. They are folders that every node can mount, like network disks.
volumes() {
	local n
	echo '{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
		"metadata": {"name": "disk", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}'
	for n in $(seq 30); do
		mkdir -p "$CLUSTER/volumes/$n/lost+found"
		chmod 777 "$CLUSTER/volumes/$n" # as kind does
		cat <<-END
			{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "disk-$n"}, "spec": {
				"storageClassName": "disk", "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"],
				"local": {"path": "$CLUSTER/volumes/$n"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [
					{"matchExpressions": [{"key": "kubernetes.io/os", "operator": "Exists"}]}]}}}}
		END
	done
}

# connect NODE gives node N the address 192.0.2.N, and its pods 198.18.N.0/24. Services are reached through the node
# that was connected last.
connect() {
	local node=$1 n=${1#node} other
	ip netns add "$NAMESPACES-$node"
	inside control ip link add "$node" up master switch type veth peer name eth0 netns "$NAMESPACES-$node"
	inside control ip route replace "198.18.$n.0/24" via "192.0.2.$n"
	inside control ip route replace 198.19.0.0/24 via "192.0.2.$n"
	inside "$node" sh -ec "ip link set lo up; ip link set eth0 address 02:00:00:00:00:0$n up
		ip addr add 192.0.2.$n/24 dev eth0; ip route add default via 192.0.2.100; sysctl -qw net.ipv4.ip_forward=1"
	for other in "${nodes[@]#node}"; do
		[ "$other" = "$n" ] || inside "$node" ip route add "198.18.$other.0/24" via "192.0.2.$other"
	done
}

configure() {
	local dir=$CLUSTER/$1 n=${1#node}
	mkdir -p "$dir"/{cni,lib,log}
	cat >"$dir/cni/10.conflist" <<-END
		{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "hairpinMode": true,
			"isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "198.18.$n.0/24"}}]}
	END
	cat >"$dir/containerd.toml" <<-END
		version = 2
		[plugins."io.containerd.internal.v1.opt"]
		path = "/var/lib/containerd/opt"
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "docker.io/library/pause:1"
		restrict_oom_score_adj = true
		disable_apparmor = true
		cni = {bin_dir = "/usr/lib/cni", conf_dir = "$dir/cni"}
	END
	cat >"$dir/kubelet.yaml" <<-END
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		address: 192.0.2.$n
		authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
		authorization: {mode: AlwaysAllow}
		clusterDNS: [192.0.2.100]
		clusterDomain: cluster.local
		resolvConf: ""
		cgroupDriver: cgroupfs
		failSwapOn: false
		protectKernelDefaults: true
		oomScoreAdj: 0
		maxOpenFiles: 4096
		evictionHard: {memory.available: 1Mi}
		imageGCHighThresholdPercent: 100
		localStorageCapacityIsolation: false
		volumePluginDir: /var/lib/flex
		containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
	END
}

on() {
	local node=$1 parent cgroup
	connect "$node"
	configure "$node"
	(
		while read -r parent; do
			cgroup=$parent/$NAMESPACES-$node
			mkdir -p "$cgroup"
			if [[ $parent = */cpuset* ]]; then
				cat "$parent/cpuset.cpus" >"$cgroup/cpuset.cpus"
				cat "$parent/cpuset.mems" >"$cgroup/cpuset.mems"
			fi
			echo $BASHPID >"$cgroup/cgroup.procs"
		done <"$CLUSTER/cgroups"
		exec setsid nsenter --net="/run/netns/$NAMESPACES-$node" \
			unshare --mount --uts --ipc --cgroup --pid --fork --kill-child --mount-proc bash "$self" boot "$node"
	) >"$CLUSTER/$node.log" 2>&1 </dev/null &
	echo $! >"$CLUSTER/$node/pid"
}

mount_cgroups() {
	local controllers
	if ! grep -q :memory: /proc/self/cgroup; then
		mount -t cgroup2 cgroup /sys/fs/cgroup
		mkdir /sys/fs/cgroup/init
		xargs -n 1 sh -c 'echo $0 >/sys/fs/cgroup/init/cgroup.procs' </sys/fs/cgroup/cgroup.procs 2>/dev/null || true
		return
	fi
	mount -t tmpfs cgroups /sys/fs/cgroup
	for controllers in $(cut -d: -f2 /proc/self/cgroup); do
		mkdir "/sys/fs/cgroup/${controllers#name=}"
		mount -t cgroup -o "${controllers/#name=/none,name=}" cgroup "/sys/fs/cgroup/${controllers#name=}"
	done
}

# boot NODE is the first process of a node.
boot() {
	local dir=$CLUSTER/$1 setting file
	hostname "$1"
	umount -R /sys
	mount -t sysfs sys /sys
	mount_cgroups
	mount -t tmpfs run /run
	mount --bind "$dir/lib" /var/lib
	mount --bind "$dir/log" /var/log
	# A kubelet would change these settings for the whole machine, so it sees files that have its values already.
	for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
		kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000 \
		"kernel/random/boot_id=$(</proc/sys/kernel/random/uuid)"; do
		file=$(mktemp -p /run)
		echo "${setting#*=}" >"$file"
		chmod 644 "$file"
		mount --bind "$file" "/proc/sys/${setting%=*}"
	done
	mount --make-rshared /
	containerd --config "$dir/containerd.toml" >/var/log/containerd.log 2>&1 &
	await ctr version
	ctr -n k8s.io images import "$CLUSTER/pause.tar"
	kube-proxy --kubeconfig="$KUBECONFIG" --cluster-cidr=198.18.0.0/16 --oom-score-adj=0 --conntrack-max-per-core=0 \
		--conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0 >/var/log/proxy.log 2>&1 &
	kubelet --config="$dir/kubelet.yaml" --kubeconfig="$KUBECONFIG" --node-ip="192.0.2.${1#node}" \
		--housekeeping-interval=60s >/var/log/kubelet.log 2>&1 &
	wait
}

# first_process NODE prints the id of a node's first process, as this machine sees it.
first_process() {
	local parent
	parent=$(<"$CLUSTER/$1/pid") && tr -d ' ' <"/proc/$parent/task/$parent/children"
}

off() {
	local pid parent
	inside control ip link del "$1" 2>/dev/null || true
	if [ -e "$CLUSTER/$1/pid" ] && pid=$(first_process "$1") && [ -n "$pid" ]; then
		kill -KILL "$pid"
		await test ! -e "/proc/$pid"
	fi
	rm -f "$CLUSTER/$1/pid"
	ip netns del "$NAMESPACES-$1" 2>/dev/null || true
	while read -r parent; do
		find "$parent/$NAMESPACES-$1" -depth -type d -exec rmdir {} + 2>/dev/null || true
	done <"$CLUSTER/cgroups"
}

up() {
	local node
	own_cgroups >"$CLUSTER/cgroups"
	start_control_plane
	for node in "${nodes[@]}"; do on "$node"; done
	volumes | kubectl create -f - >/dev/null
	for node in "${nodes[@]}"; do await kubectl wait --for=condition=Ready "node/$node"; done
	await kubectl get serviceaccount default
	# The API server refuses each pod that is less confined than the strictest standard allows.
	kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
}

load() {
	local node
	for node in "${nodes[@]}"; do
		nsenter -t "$(first_process "$node")" -a ctr -n k8s.io images import - <"$1"
	done
}

down() {
	local node
	for node in "${nodes[@]}"; do off "$node"; done
	ip netns pids "$NAMESPACES-control" | xargs -r kill -KILL
	await sh -c 'test -z "$(ip netns pids "$0")"' "$NAMESPACES-control"
	ip netns del "$NAMESPACES-control"
}

"$@"
