#!/usr/bin/env bash
# A floating address beside keepalived's: for how long a client that pings it gets
# no answer, and whether it is on two machines meanwhile, when the master is lost in
# several ways. Both have the timers that `init` writes for an address, 0.6 s × 5, and run in network namespaces.
# Needs root, keepalived, iproute2 and ping (Debian: keepalived iproute2 iputils-ping).
set -euo pipefail
export LC_ALL=C # times have a decimal point
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
for tool in ip bridge keepalived ping; do command -v $tool >/dev/null || { echo "no $tool here" >&2; exit 1; }; done
dir=$(mktemp -d)
trap 'end; rm -rf "$dir"' EXIT
CGO_ENABLED=0 go build -o "$dir/interlok-ha" ./cmd/interlok-ha
base=ilha-address
address=10.99.0.100

space() { ip netns exec "$base-$1" "${@:2}"; }

# end ends all that runs in the namespaces, and removes them.
end() {
	local i pids
	for i in 1 2 3 4 hub; do
		pids=$(ip netns pids "$base-$i" 2>/dev/null) || continue
		[ -z "$pids" ] || kill -9 $pids 2>/dev/null || true
		ip netns del "$base-$i"
	done
}

# network makes three machines and a client, behind a switch.
network() {
	ip netns add $base-hub
	space hub ip link add br0 type bridge stp_state 0 forward_delay 0 mcast_snooping 0
	space hub ip link set br0 up
	local i
	for i in 1 2 3 4; do
		ip netns add $base-$i
		space hub ip link add v$i type veth peer name eth0 netns $base-$i
		space hub ip link set v$i master br0 up
		space $i ip link set lo up
		space $i ip link set eth0 up
		space $i ip addr add 10.99.0.$i/24 dev eth0
		space $i ip route add 224.0.0.0/4 dev eth0
	done
}

interlok_ha() { # the third is a witness
	local candidate=true
	[ "$1" != 3 ] || candidate=false
	mkdir -p "$dir/run$1"
	XDG_RUNTIME_DIR=$dir/run$1 space $1 "$dir/interlok-ha" run --name n$1 --set failover.state.dir="$(mktemp -d -p "$dir")" \
		--set failover.delay=600 --set failover.retries=5 --set failover.cache.commit=disk \
		--set failover.quorum=2 --set failover.candidate=$candidate \
		--set failover.address=$address/24@eth0 -- sleep infinity
}

# A backup waits the longer, the lower its priority is, so these are the highest.
keepalived_() {
	[ "$1" != 3 ] || return 0
	printf '%s\n' "global_defs { router_id n$1" 'vrrp_version 3 }' 'vrrp_instance A { state BACKUP' 'interface eth0' 'virtual_router_id 51' \
		"priority $((252 + $1))" 'advert_int 0.6' 'down_timer_adverts 5' 'nopreempt' \
		"virtual_ipaddress { $address/24 } }" >"$dir/$1.conf"
	rm -f "$dir/$1.pid" "$dir/$1.vrrp" # with those of the last trial it may refuse to start
	space $1 keepalived --dont-fork --log-console --vrrp -f "$dir/$1.conf" -p "$dir/$1.pid" -r "$dir/$1.vrrp"
}

has() { space $1 ip -o addr show dev eth0 | grep -q "$address/"; }

lose() { # the master $1 in the way $2; the first process in its namespace is the node
	local all first
	all=$(ip netns pids $base-$1)
	first=$(sort -n <<<"$all" | head -n 1)
	case $2 in
	"stopped gracefully") kill -TERM $first ;;
	"main process killed") kill -9 $first ;;
	"all its processes killed") kill -STOP $all && kill -9 $all ;;
	"all its processes frozen") kill -STOP $all ;;
	"cut off") space hub bridge link set dev v$1 state 0 ;;
	esac
}

# trial WHO WAY RUN prints the longest time without an answer, and whether two machines had the address.
trial() {
	local i master=1 both=no
	network
	for i in 1 2 3; do $1 $i >"$dir/log$i" 2>&1 & done
	for i in $(seq 300); do
		if has 1 || has 2; then break; fi
		[ "$i" -lt 300 ] || { echo "no machine got the address:" && cat "$dir"/log? && exit 1; } >&2
		sleep 0.1
	done
	space 4 ping -D -i 0.01 $address >"$dir/ping" 2>&1 &
	sleep "2.$((100 + 120 * $3))" # the runs spread their faults over the time between two heartbeats
	for i in 1 2; do
		[ -n "$(ip netns pids $base-$i)" ] || { echo "machine $i does not run:" && cat "$dir/log$i" && exit 1; } >&2
	done
	has 1 || master=2
	lose $master "$2"
	for _ in $(seq 40); do
		if has 1 && has 2 && has 1; then both=yes; fi
		sleep 0.1
	done
	# The present time counts as an answer, so that an outage without an end is seen.
	awk -F'[][]' -v now="$EPOCHREALTIME" -v both=$both '
		function answer(at) { if (last && at - last > gap) gap = at - last; last = at }
		/bytes from/ { answer($2) }
		END { if (!last) { print "the address never answered" >"/dev/stderr"; exit 1 }
			answer(now); printf "%.2f %s\n", gap, both }' "$dir/ping"
	{ end && wait; } 2>/dev/null
}

echo "| the master is | | no answer, 5 runs in s | runs with the address on two machines |"
echo "|---|---|---|---|"
for way in "stopped gracefully" "main process killed" "all its processes killed" "all its processes frozen" "cut off"; do
	for who in interlok_ha keepalived_; do
		for run in 1 2 3 4 5; do trial $who "$way" $run; done >"$dir/runs"
		name=${who%_}
		echo "| $way | ${name/_/-} | $(cut -d' ' -f1 "$dir/runs" | sort -n | xargs) | $(grep -c yes "$dir/runs") |"
	done
done
