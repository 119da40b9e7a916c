#!/usr/bin/env bash
# A floating address beside keepalived's: for how long a client that pings it gets no answer, and for how long it is
# on two machines, when the master is lost in several ways. Both have the timers of `init --lease 1s`, 0.2 s × 5, and run
# in network namespaces. The script fails only after an error, if an address does not move, or if interlok-ha has it on
# two machines although its instance or its keeper could act.
#
# FAULTS="stop cut" selects faults, and TOOLS="interlok_ha keepalived_usual keepalived_tuned" selects tools.
# SHORT_RUNS=15 is the number of runs for the faults stop and kill, whose times vary most. RUNS=9 is the number of runs
# for each other fault. RELEASE=PROGRAM also measures PROGRAM, another build of interlok-ha. A run takes up to 7 s, so
# all runs together take about twenty minutes.
# Needs root, keepalived, iproute2, ping and ps (Debian: keepalived iproute2 iputils-ping procps).
set -euo pipefail
export LC_ALL=C # times have a decimal point
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
for tool in ip bridge keepalived ping ps; do command -v $tool >/dev/null || { echo "no $tool here" >&2; exit 1; }; done
declare -A titles=(
	[stop]="is stopped gracefully" [kill]="has its main process killed" [freeze]="has its main process frozen"
	[kill-all]="has all its processes killed" [freeze-all]="has all its processes frozen" [cut]="is cut off" [die]=dies
)
faults=${FAULTS:-stop kill freeze kill-all freeze-all cut die}
tools=${TOOLS:-interlok_ha ${RELEASE:+interlok_ha_release} keepalived_usual keepalived_tuned}
declare -A names=(
	[interlok_ha]=interlok-ha [interlok_ha_release]="the release"
	[keepalived_usual]="keepalived, usual priorities" [keepalived_tuned]="keepalived, tuned priorities"
)
for tool in $tools; do
	[ -n "${names[$tool]:-}" ] || { echo "TOOLS has $tool; choose from ${!names[*]}" >&2; exit 1; }
done
for fault in $faults; do
	[ -n "${titles[$fault]:-}" ] || { echo "FAULTS has $fault; choose from ${!titles[*]}" >&2; exit 1; }
done
base=ilha-address-$$
dir=$(mktemp -d)
trap 'end; rm -rf "$dir"' EXIT
CGO_ENABLED=0 go build -o "$dir/interlok-ha" ./cmd/interlok-ha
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
		ip -n $base-hub netns set $base-$i $i
		space hub ip link add v$i type veth peer name eth0 netns $base-$i
		space hub ip link set v$i master br0 up
		space $i ip link set lo up
		space $i ip link set eth0 up
		space $i ip addr add 10.99.0.$i/24 dev eth0
		space $i ip route add 224.0.0.0/4 dev eth0
	done
}

interlok_ha() { instance "$1" "$dir/interlok-ha"; }
interlok_ha_release() { instance "$1" "$RELEASE"; }

instance() { # runs the program $2 on the machine $1; the third is a witness
	local candidate=true
	[ "$1" != 3 ] || candidate=false
	mkdir -p "$dir/run$1"
	XDG_RUNTIME_DIR=$dir/run$1 space $1 "$2" run --name n$1 --set failover.state.dir="$(mktemp -d -p "$dir")" \
		--set failover.delay=200 --set failover.retries=5 --set failover.cache.commit=disk \
		--set failover.quorum=2 --set failover.key=none --set failover.candidate=$candidate \
		--set failover.address=$address/24@eth0 -- sleep infinity
}

# In keepalived, a backup with a lower priority waits longer before it takes over. The default priority is 100, and the
# highest that a backup can have is 254.
keepalived_usual() { vrrp "$1" $((99 + $1)); }
keepalived_tuned() { vrrp "$1" $((252 + $1)); }

vrrp() { # runs keepalived on the machine $1 with the priority $2
	[ "$1" != 3 ] || return 0
	printf '%s\n' "global_defs { router_id n$1" 'vrrp_version 3 }' 'vrrp_instance A { state BACKUP' 'interface eth0' 'virtual_router_id 51' \
		"priority $2" 'advert_int 0.2' 'down_timer_adverts 5' 'nopreempt' \
		"virtual_ipaddress { $address/24 } }" >"$dir/$1.conf"
	rm -f "$dir/$1.pid" "$dir/$1.vrrp" # with those of the last trial it may refuse to start
	space $1 keepalived --dont-fork --log-console --vrrp -f "$dir/$1.conf" -p "$dir/$1.pid" -r "$dir/$1.vrrp"
}

has() { [[ $(space $1 ip -o addr show dev eth0) = *" $address/"* ]]; }

# main_of PID... prints the oldest of these processes whose parent is not among them. It sorts by start time and not by
# process id, because ids wrap around.
main_of() {
	ps -o pid=,ppid= --sort=start_time -p "$*" | awk -v all=" $* " '!found && !index(all, " " $2 " ") { found = $1 }
		END { print found }'
}

lose() { # the master $1 by the fault $2
	local all first
	all=$(ip netns pids $base-$1)
	first=$(main_of $all)
	case $2 in
	stop) kill -TERM $first ;;
	kill) kill -9 $first ;;
	freeze) kill -STOP $first ;;
	kill-all) kill -STOP $all && kill -9 $all ;;
	freeze-all) kill -STOP $all ;;
	cut) space hub bridge link set dev v$1 state 0 ;;
	die) space hub bridge link set dev v$1 state 0 && kill -STOP $all && kill -9 $all ;;
	esac
}

# is_announced reports whether the fault $1 still lets the master's machine notify its peers. The address then moves at
# once.
is_announced() { [[ $1 = stop || $1 = kill ]]; }

fail() { { echo "$1"; tail -n 20 "$dir"/log?; } >&2; exit 1; }

# silence prints the longest time in ms without an answer. The present counts as one, so that an endless outage is seen.
silence() {
	awk -F'[][]' -v now="$EPOCHREALTIME" '
		function answer(at) { if (last && at - last > gap) gap = at - last; last = at }
		/bytes from/ { answer($2) }
		END { if (!last) exit 1; answer(now); printf "%.0f", 1000 * gap }' "$dir/ping"
}

# overlap prints for how many ms the old master $1 has kept the address after the new one got it, or "stays".
overlap() {
	local added removed
	added=$(grep -m 1 -F "[nsid $((3 - $1))]" < <(grep -F " $address/" "$dir/changes" | grep -v Deleted))
	if has $1; then
		echo stays
		return
	fi
	removed=$(grep -F " $address/" "$dir/changes" | grep -F "[nsid $1]Deleted" | tail -n 1)
	set -- $(($(date -d "${removed:1:26}" +%s%3N) - $(date -d "${added:1:26}" +%s%3N)))
	echo $(($1 > 0 ? $1 : 0))
}

# trial TOOL FAULT RUN prints the results of silence and overlap.
trial() {
	local i master=1 gap both=0
	network
	for i in 1 2 3; do $1 $i >"$dir/log$i" 2>&1 & done
	for i in $(seq 300); do
		if has 1 || has 2; then break; fi
		[ "$i" -lt 300 ] || fail "no machine got the address"
		sleep 0.1
	done
	space hub ip -ts -o monitor address all-nsid >"$dir/changes" 2>&1 &
	space 4 ping -D -i 0.002 $address >"$dir/ping" 2>&1 &
	sleep "2.$((100 + 200 * $3 / runs))" # the runs spread their faults over the time between two heartbeats
	for i in 1 2; do
		[ -n "$(ip netns pids $base-$i)" ] || fail "machine $i does not run"
	done
	has 1 || master=2
	lose $master $2
	sleep 0.7
	if ! is_announced $2 || ! has $((3 - master)); then sleep 1.8; fi
	gap=$(silence) || fail "the address never answered"
	! grep -F "[nsid $((3 - master))]Deleted" "$dir/changes" | grep -F " $address/" >&2 ||
		fail "$1: the new master has lost the address"
	if has $((3 - master)); then
		[ $2 = die ] || both=$(overlap $master) # the kernel of a dead machine would have no address
	elif [[ $1 = interlok_ha* || $2 != freeze ]]; then # the main process of keepalived only watches its child
		fail "$1: the address has not moved after the fault $2"
	fi
	if [[ $1 = interlok_ha* && ($both = stays || $both != 0 && $2 != *-all) ]]; then
		fail "the address was on two machines after the fault $2: $both"
	fi
	echo "$gap $both"
	{ end && wait; } 2>/dev/null
}

column() { cut -d' ' -f$1 "$dir/$tool.runs" | sort -n; }

echo "| the master | | no answer, median in ms | all runs | on two machines, longest in ms |"
echo "|---|---|---|---|---|"
for fault in $faults; do
	runs=${RUNS:-9}
	if is_announced $fault; then runs=${SHORT_RUNS:-15}; fi
	rm -f "$dir"/*.runs
	for run in $(seq "$runs"); do # the tools take turns, so that noise hits all alike
		for tool in $tools; do trial $tool $fault $run >>"$dir/$tool.runs"; done
	done

	for tool in $tools; do
		both=$(grep -om 1 stays "$dir/$tool.runs" || column 2 | tail -n 1)
		echo "| ${titles[$fault]} | ${names[$tool]} | $(column 1 | sed -n $(((runs + 1) / 2))p) | $(column 1 | xargs) | $both |"
	done
done
