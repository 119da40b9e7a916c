#!/bin/sh
# Makes the user of the unit. Starts nothing.
set -e
id interlok-ha >/dev/null 2>&1 ||
	useradd --system --user-group --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin interlok-ha
[ ! -d /run/systemd/system ] || systemctl daemon-reload
