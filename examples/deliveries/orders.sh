#!/usr/bin/env bash
# Charges and ships each order that is named on the command line, through the routes under /v1/deliveries. After a
# takeover, the next master skips what is done. The script needs curl and jq:
#
#   PARTNER=http://127.0.0.1:9000 interlok-ha dev -- bash orders.sh o-17 o-18
#
# PARTNER is the URL of the bank and the carrier, which get a POST to /charge and /ship, and answer with text.
set -uo pipefail
: "${PARTNER:?set PARTNER to the URL of the bank and the carrier}"

# send ROUTE [OPTION...] sends its input to the instance, and prints the answer. The options are those of curl.
send() {
	curl -s --fail-with-body --unix-socket "$INTERLOK_HA_SOCKET" --data-binary @- "${@:2}" "http://instance/v1/deliveries/$1"
}

# post ROUTE FIELDS [ARGUMENT...] sends a request of the attempt, and prints the answer. jq makes the body from the
# fields and the arguments.
post() {
	local answer
	answer=$(jq -nc --arg attempt "$attempt" "${@:3}" "{\$attempt, $2}" | send "$1") ||
		{ echo "$1: ${answer:-the instance does not answer}" >&2; return 1; }
	echo "$answer"
}

# now prints the time in milliseconds, on a clock that nobody can set.
now() {
	local seconds
	read -r seconds _ </proc/uptime
	echo $((10#${seconds/./} * 10))
}

# renew END keeps extending the permission to run an effect, which ends at the time END. It returns when the instance
# refuses the attempt, or when the permission would expire during the next pause.
renew() {
	local end=$1 sent answer
	while (($(now) + 200 < end)); do
		sleep 0.1
		sent=$(now)
		((sent < end)) || return

		# Without an answer, the permission keeps its end. A refused attempt gets 0 ms.
		if answer=$(jq -nc --arg attempt "$attempt" '{attempts: [$attempt]}' |
			send renew --max-time "$(jq -n "($end - $sent) / 1000")"); then
			end=$((sent + $(jq .forMs <<<"$answer")))
		fi
	done
}

# while_permitted END COMMAND... runs the command, and kills it when the permission ends. Its status is then 143.
while_permitted() {
	local work renewals status=0
	"${@:2}" &
	work=$!
	{ renew "$1"; kill "$work"; } >/dev/null 2>&1 &
	renewals=$!

	wait "$work" || status=$?
	kill "$renewals" 2>/dev/null
	return "$status"
}

# effect NUMBER NAME REQUEST calls the partner, unless that call has completed before, and prints its result.
effect() {
	local sent answer end key result
	sent=$(now)
	answer=$(post effect '$call, $name' --argjson call "$1" --arg name "$2") || return
	case $(jq -r .state <<<"$answer") in
	completed) jq -r .value <<<"$answer"; return ;;
	permanent) jq -r .error <<<"$answer" >&2; return 1 ;;
	esac

	end=$((sent + $(jq .forMs <<<"$answer")))
	key=$(jq -r .key <<<"$answer")
	result=$(while_permitted "$end" curl -fsS -m 60 -H "Idempotency-Key: $key" --data-raw "$3" "$PARTNER/$2" 2>&1)
	case $? in
	0)
		# If the result is too large to send, the message is given up, because the call would be repeated forever.
		post effect-end '$call, outcome: "completed", $value' --argjson call "$1" --arg value "$result" >/dev/null ||
			post effect-end '$call, outcome: "unstored", error: "it cannot be sent"' --argjson call "$1" >/dev/null ||
			return
		echo "$result"
		;;
	143)
		post effect-end '$call, outcome: "interrupted", error: "its permission has ended"' --argjson call "$1" >/dev/null
		return 1
		;;
	*)
		post effect-end '$call, outcome: "failed", $error' --argjson call "$1" --arg error "$result" >/dev/null
		return 1
		;;
	esac
}

# handle ORDER is the handler, and prints the receipt.
handle() {
	local receipt
	receipt=$(effect 1 charge "$1") && effect 2 ship "$1 $receipt" >/dev/null && echo "$receipt"
}

# deliver ORDER makes one attempt. It fails if the order needs another.
deliver() {
	local attempt answer receipt
	attempt=$(</proc/sys/kernel/random/uuid)
	answer=$(post begin 'workflow: "orders", $id, awaitSignal: true' --arg id "$1") || return
	case $(jq -r .state <<<"$answer") in
	busy) return 1 ;;
	completed) echo "$1 was done: $(jq -r .value <<<"$answer")"; return ;;
	permanent) echo "$1 has failed: $(jq -r .error <<<"$answer")"; return ;;
	esac

	if receipt=$(handle "$1"); then
		post end 'outcome: "completed", $value' --arg value "$receipt" >/dev/null && echo "$1 is done: $receipt"
	else
		post end 'outcome: "failed", error: "an effect has failed"' >/dev/null
		return 1
	fi
}

for order; do
	until deliver "$order"; do sleep 1; done
done
