#!/bin/sh
# Makes the user of the unit. Starts nothing.
set -e
id interlok-ha >/dev/null 2>&1 ||
	useradd --system --user-group --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin interlok-ha
[ ! -d /run/systemd/system ] || systemctl daemon-reload

# UPGRADE(0.13.0): Its init and join have not recorded the machine, by which an instance recognises a clone. A first
# installation records nothing, because it may be for an image. dpkg passes the earlier version, and rpm a count.
case "${1:-} ${2:-}" in
"configure "?* | [2-9]" ")
	for key in /etc/interlok-ha/key /etc/interlok-ha/*/key; do
		[ -f "$key" ] && [ ! -e "$key.machine" ] || continue
		interlok-ha join --dir "${key%/key}" </dev/null >/dev/null 2>&1 ||
			echo "interlok-ha: warning: cannot write $key.machine, so a clone of this machine would start" >&2
	done
	;;
esac
