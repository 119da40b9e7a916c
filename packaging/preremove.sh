#!/bin/sh
# An upgrade leaves the instance running: restart it when its turn has come.
set -e

# The units stay blocked, because another machine may run them. The remedy has to work without the program.
name_blocked_units() {
	for file in /etc/systemd/system/*.d/interlok-ha.conf; do
		grep -qs '^# interlok-ha unit setup ' "$file" || continue
		unit=$(basename "${file%.d/*}")
		printf '%s\n' \
			"interlok-ha: warning: $unit cannot start on this machine, because it is still set up for a cluster." \
			"Install the package again and run interlok-ha leave, or, once no other machine runs the unit:" \
			"  rm '$file' && systemctl daemon-reload"
	done
}

case $1 in
remove | 0)
	name_blocked_units >&2
	[ ! -d /run/systemd/system ] || {
		systemctl stop interlok-ha.service 'interlok-ha@*.service'
		systemctl disable interlok-ha.service interlok-ha@.service
	}
	;;
esac
