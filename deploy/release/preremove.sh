#!/bin/sh
# deb and rpm run this before a removal (remove, 0), and also before an upgrade (upgrade, 1).
set -e
case "$1" in
remove | 0)
	if test -d /run/systemd/system; then
		systemctl disable --now raftlookupd-backup.timer raftlookupd-enroll.timer raftlookupd || true
	fi
	;;
esac
