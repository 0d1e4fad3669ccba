#!/bin/sh
# deb and rpm run this after a removal. Only dpkg --purge deletes the data and the settings.
set -e
if test "$1" = purge; then
	rm -f /etc/default/raftlookupd
	rm -rf /var/lib/raftlookupd-enroll
	# The data path may be a mount point, which can be emptied but not removed.
	if test -d /var/lib/raftlookupd; then
		find /var/lib/raftlookupd -mindepth 1 -delete
		rm -rf /var/lib/raftlookupd 2>/dev/null || true
	fi
fi
if test -d /run/systemd/system; then
	systemctl daemon-reload
fi
