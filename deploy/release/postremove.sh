#!/bin/sh
# deb and rpm run this after a removal. Only dpkg --purge deletes the data and the settings.
set -e
if test "$1" = purge; then
	rm -f /etc/default/raftlookupd
	rm -rf /var/lib/raftlookupd-enroll
	# Delete by name, because an nsqd may keep its messages there. The directory may also be a mount point.
	if cd /var/lib/raftlookupd 2>/dev/null; then
		for file in raft.db votes replica.json lives.json keys.json peers.json backup.json; do
			rm -f $file $file.tmp
		done
		rm -rf snapshots lock serving incoming-*.tmp abandoned-*/ .old-*/
		cd /
		if test -z "$(ls -A /var/lib/raftlookupd)"; then
			rm -rf /var/lib/raftlookupd 2>/dev/null || true
		fi
	fi
fi
if test -d /run/systemd/system; then
	systemctl daemon-reload
fi
