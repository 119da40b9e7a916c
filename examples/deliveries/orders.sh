#!/usr/bin/env bash
# Charges and ships each order that is named on the command line, through the routes under /v1/deliveries. After a
# takeover, the next master skips what is done. The script needs curl and jq:
#
#   PARTNER=http://127.0.0.1:9000 interlok-ha dev -- bash orders.sh o-17 o-18
#
# PARTNER is the URL of the bank and the carrier, which get a POST to /charge and /ship, and answer with text.
set -uo pipefail
: "${PARTNER:?set PARTNER to the URL of the bank and the carrier}"

# post ROUTE FIELDS [ARGUMENT...] sends a request of the attempt, and prints the answer. jq makes the body from the
# fields and the arguments.
post() {
	local answer
	answer=$(jq -nc --arg attempt "$attempt" "${@:3}" "{\$attempt, $2}" |
		curl -s --fail-with-body --unix-socket "$INTERLOK_HA_SOCKET" --data-binary @- "http://instance/v1/deliveries/$1") ||
		{ echo "$1: ${answer:-the instance does not answer}" >&2; return 1; }
	echo "$answer"
}

# effect NUMBER NAME REQUEST calls the partner, unless that call has completed before, and prints its result.
effect() {
	local answer result
	answer=$(post effect '$call, $name' --argjson call "$1" --arg name "$2") || return
	case $(jq -r .state <<<"$answer") in
	completed) jq -r .value <<<"$answer"; return ;;
	permanent) jq -r .error <<<"$answer" >&2; return 1 ;;
	esac

	# The script does not renew its permission, so the call has to end within the time that the answer grants.
	if result=$(curl -fsS --max-time "$(jq '.forMs / 1000' <<<"$answer")" \
		-H "Idempotency-Key: $(jq -r .key <<<"$answer")" --data-raw "$3" "$PARTNER/$2" 2>&1); then
		# If the result is too large to send, the message is given up, because the call would be repeated forever.
		post effect-end '$call, outcome: "completed", $value' --argjson call "$1" --arg value "$result" >/dev/null ||
			post effect-end '$call, outcome: "unstored", error: "it cannot be sent"' --argjson call "$1" >/dev/null ||
			return
		echo "$result"
	else
		post effect-end '$call, outcome: "failed", $error' --argjson call "$1" --arg error "$result" >/dev/null
		return 1
	fi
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
	answer=$(post begin 'workflow: "orders", $id' --arg id "$1") || return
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
