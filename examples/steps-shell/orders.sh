#!/bin/sh
# An example workload in shell that reports the steps of its messages to the cluster.
#
#	OUTBOX=FOLDER interlok-ha run -- examples/steps-shell/orders.sh INBOX SINK
#
# Each file in INBOX is an order, and its name is the id. The script validates the
# order, and then calls the command SINK with the id, the file and the fencing token.
# SINK must ignore an id that it already has. sink.sh is an example: it puts the order
# into the folder OUTBOX, which all instances must share. When a master dies, its
# successor knows which orders were in flight, and which may already be published.
#
# Needs curl 7.76 or later.
set -eu
if [ $# -ne 2 ]; then
	echo "usage: interlok-ha run -- ${0##*/} INBOX SINK" >&2
	exit 2
fi
if [ -z "${INTERLOK_HA_SOCKET:-}" ]; then
	echo "${0##*/}: INTERLOK_HA_SOCKET is not set: start it with interlok-ha run -- ${0##*/} INBOX SINK" >&2
	exit 2
fi
if ! [ -d "$1" ]; then
	echo "${0##*/}: INBOX is no folder: $1" >&2
	exit 2
fi
inbox=$1
sink=$2

# call PATH [CURL OPTION...] sends a request to the instance, and fails on an HTTP error.
# If that ends the script, `interlok-ha run` restarts it while this instance is master.
call() {
	path=$1
	shift
	curl -sS --fail-with-body --unix-socket "$INTERLOK_HA_SOCKET" "$@" "http://instance$path"
}

# report STEPS sends one step or a JSON array of steps. curl retries after a second on
# 429 (overloaded), 503 and 504 (no commit). Do not add -o /dev/null: curl truncates
# its output file before a retry, and that fails for /dev/null.
report() {
	if ! said=$(call /v1/steps --retry 10 --retry-delay 1 -H 'Content-Type: application/json' --data-binary "$1"); then
		echo "not taken: $said" >&2 # one answer for each try; "detail" says why
		exit 1
	fi
}

# step ID KIND NAME PHASE [MORE] prints one step as JSON.
step() {
	printf '{"id":"%s","kind":"%s","step":"%s","phase":"%s"%s}' "$1" "$2" "$3" "$4" "${5:-}"
}

# begin ID starts the workflow, and fails if this master or an earlier one has finished
# the order. "once" makes the cluster refuse such an order.
begin() {
	said=$(call /v1/steps --retry 10 --retry-delay 1 -H 'Content-Type: application/json' \
		--data-binary "$(step "$1" workflow orders started ',"once":true')" 2>&1) && return
	case $said in
	*'"state":"done"'*) return 1 ;;
	esac
	echo "not taken: $said" >&2
	exit 1
}

work() {
	id=$1
	file=$inbox/$id
	if ! begin "$id"; then
		rm "$file"
		return
	fi
	if ! [ -s "$file" ]; then
		report "[$(step "$id" service validate failed ',"error":"the order is empty"'),$(step "$id" workflow orders failed)]"
		mv "$file" "$inbox/.bad-$id"
		return
	fi
	# report returns only after the cluster has committed the start of the producer.
	# If it fails, the script exits without publishing.
	report "[$(step "$id" service validate completed),$(step "$id" producer publish started)]"
	if "$sink" "$id" "$file" "$(cat "$INTERLOK_HA_TOKEN_FILE")"; then
		report "[$(step "$id" producer publish completed),$(step "$id" workflow orders completed)]"
		rm "$file"
	else
		report "[$(step "$id" producer publish failed ',"error":"the sink does not take it"'),$(step "$id" workflow orders failed)]"
	fi
}

# Print the orders that were left in flight. One with "doubt" may already be published.
left=$(call /v1/in-flight)
case $left in
*'"entries":[]'*) ;;
*) echo "left in flight: $left" ;;
esac

while :; do
	for file in "$inbox"/*; do
		case ${file##*/} in
		'*') ;;
		*[!A-Za-z0-9._-]*) echo "not an id: $file" >&2 ;; # it would have to be escaped in JSON
		*) work "${file##*/}" ;;
		esac
	done
	sleep 1
done
