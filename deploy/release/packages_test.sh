#!/bin/bash
# Installs, upgrades and removes the packages as root on a booted Debian. packages_test.go runs it with "deb" and with "rpm".
# /before, /now and /next contain the release files of the last release, this version and a later one. The last has a new
# template for the settings.
set +h -euxo pipefail # +h disables the command cache, because the programs move.
settings=/etc/default/raftlookupd data=/var/lib/raftlookupd backups=/var/lib/raftlookupd-backup

case $1 in
deb)
	install_package() { apt-get install -y "$1"/*.deb </dev/null; } # dpkg fails if it has to ask a question.
	downgrade() { apt-get install -y --allow-downgrades -o Dpkg::Options::=--force-confold "$1"/*.deb </dev/null; }
	remove() { apt-get remove -y raftlookupd; }
	purge() { apt-get purge -y raftlookupd; }
	;;
rpm)
	install_package() { rpm --upgrade --nodeps "$1"/*.rpm; } # systemd was not installed from an RPM here.
	downgrade() { rpm --upgrade --oldpackage --nodeps "$1"/*.rpm; }
	remove() {
		rpm --erase raftlookupd
		mv $settings.rpmsave $settings
	}
	purge() { rm -r $settings $data; }
	;;
esac

start_with_settings() {
	echo RAFTLOOKUPD_NAME=lookup1 >>$settings
	systemctl enable --now raftlookupd
	until raftlookupd healthcheck; do sleep 0.2; done
	lookupctl topic create kept
}

# serves PROGRAM checks that the service runs this file, not a replaced one, and still has its settings and data.
serves() {
	until raftlookupd healthcheck; do sleep 0.2; done
	test "$(readlink "/proc/$(systemctl show -P MainPID raftlookupd)/exe")" = "$1"
	test "$(lookupctl topics)" = kept
	lookupctl status | grep '^Name  *lookup1 '
}

# rejects PATTERN checks that each way of checking the service fails, and names the mistake.
rejects() {
	for check in 'raftlookupd config' 'lookupctl doctor' "lookupctl doctor $settings"; do
		if $check >/tmp/said 2>&1; then return 1; fi
		grep "$1" /tmp/said
	done
}

: A new installation
install_package /now | tee /tmp/said
(cd /usr/share/doc/raftlookupd && test -s operations.md -a -s reference/http.md -a -s images/console.png -a -s copyright)
grep 'Edit /etc/default/raftlookupd, then run: systemctl enable --now raftlookupd' /tmp/said
test "$(systemctl is-active raftlookupd)" = inactive
start_with_settings
serves /usr/bin/raftlookupd
systemctl reload raftlookupd

: Backups, of which only the newest are kept
echo BACKUP_KEEP=2 >>$settings
systemctl enable --now raftlookupd-backup.timer
for _ in 1 2 3; do
	systemctl start raftlookupd-backup
done
saved=($backups/*)
test ${#saved[@]} = 2
lookupctl topic delete kept
lookupctl snapshot restore "${saved[1]}"
serves /usr/bin/raftlookupd

: Enrollment is off by default, and logs nothing if there is nothing to do
test "$(systemctl is-enabled raftlookupd-enroll.timer)" = disabled
systemctl enable --now raftlookupd-enroll.timer
systemctl start raftlookupd-enroll
test -s /var/lib/raftlookupd-enroll/replicas
journalctl --sync
test -z "$(journalctl -qu raftlookupd-enroll.service)"

: A crash
restarts() { systemctl show -P NRestarts raftlookupd; }
restarted() { until test "$(restarts)" -gt "$1"; do sleep 0.2; done; }
before=$(restarts)
systemctl kill --signal=ABRT raftlookupd
restarted "$before"
serves /usr/bin/raftlookupd

: A raft.db that is cut under the running program, which waits for its disk instead of exiting
systemctl stop raftlookupd
cp -a $data/raft.db /tmp/raft.db
systemctl start raftlookupd
serves /usr/bin/raftlookupd
pid=$(systemctl show -P MainPID raftlookupd)
truncate --size 4096 $data/raft.db
if lookupctl topic create lost; then exit 1; fi
if lookupctl doctor >/tmp/said; then exit 1; fi
grep 'the disk on lookup1 has failed' /tmp/said
test "$(systemctl show -P MainPID raftlookupd)" = "$pid"
systemctl stop raftlookupd
cp -a /tmp/raft.db $data/raft.db

: A reload before the program handles SIGHUP, with sleep in the role of a slow start
slow=/run/systemd/system/raftlookupd.service.d
mkdir -p $slow
printf '[Service]\nExecStart=\nExecStart=/bin/sleep 600\n' >$slow/slow.conf
systemctl daemon-reload
systemctl start raftlookupd
before=$(restarts)
systemctl reload raftlookupd || true
until test "$(restarts)" -gt "$before"; do
	test "$(systemctl is-active raftlookupd)" != inactive
	sleep 0.2
done
systemctl stop raftlookupd
test "$(systemctl is-active raftlookupd)" = inactive
rm -r $slow
systemctl daemon-reload

: Wrong settings, with which systemd does not try again
echo RAFTLOOKUPD_LOG_LEVEL=loud >>$settings
rejects "$settings, line [0-9]*: RAFTLOOKUPD_LOG_LEVEL"
systemctl reset-failed raftlookupd || true
systemctl start raftlookupd || true
until test "$(systemctl is-active raftlookupd)" = failed; do sleep 0.2; done
sed -i /LOG_LEVEL=loud/d $settings
systemctl restart raftlookupd
serves /usr/bin/raftlookupd

: A file that root can read, but the service cannot
install -m 600 /usr/share/doc/raftlookupd/secure/auth.toml /etc/auth.toml
echo RAFTLOOKUPD_AUTH_FILE=/etc/auth.toml >>$settings
rejects 'auth.toml: permission denied'
sed -i /AUTH_FILE=/d $settings

: The syntax of the settings, which raftlookupd config must read as systemd does
cp $settings /tmp/settings
for value in 'a # b' '$HOME' '"x \"y\" \z" '"'q'" 'x"y"' $'a,\\\nb' $'a\nexport RAFTLOOKUPD_LOG_PREFIX=b'; do
	printf '%s\n' "RAFTLOOKUPD_LOG_PREFIX=$value" >>$settings
	systemd-run -p Type=oneshot -p EnvironmentFile=$settings -p StandardOutput=truncate:/run/said raftlookupd config
	want=$(sed -n 's/^\(log_prefix.*\) # .*/\1/p' /run/said)
	raftlookupd config | grep -F "${want:?} # $settings, line"
done
cp /tmp/settings $settings
lookupctl doctor | grep $settings
lookupctl doctor $settings || test $? = 1 # The disk may be slow.

: Rollbacks and upgrades, which keep the settings
for step in 'downgrade /before' 'install_package /now' 'install_package /next'; do
	$step
	cmp /tmp/settings $settings
	serves /usr/bin/raftlookupd
done

: An upgrade that rejects the settings, which leaves the old version running
downgrade /before
serves /usr/bin/raftlookupd
pid=$(systemctl show -P MainPID raftlookupd)
echo RAFTLOOKUPD_LOG_LEVEL=loud >>$settings
if install_package /now >/tmp/said 2>&1; then test "$1" = rpm; fi # rpm only warns of a failed script.
grep 'rejects the settings' /tmp/said
test "$(systemctl show -P MainPID raftlookupd)" = "$pid"
sed -i /LOG_LEVEL=loud/d $settings
if test "$1" = deb; then dpkg --configure raftlookupd; else systemctl restart raftlookupd; fi
serves /usr/bin/raftlookupd

: A removal
remove
test "$(systemctl is-active raftlookupd)" = inactive
test ! -L /etc/systemd/system/multi-user.target.wants/raftlookupd.service
test ! -L /etc/systemd/system/timers.target.wants/raftlookupd-backup.timer
test ! -L /etc/systemd/system/timers.target.wants/raftlookupd-enroll.timer
test ! -e /usr/bin/raftlookupd
test -s $settings
test -s $data/raft.db
purge
test ! -e $settings
test ! -e $data
test -s "${saved[1]}"
rm -r $backups

: An installation from the archive of the last release
cd "$(mktemp -d)"
tar -x --strip-components=1 -f /before/*.linux-amd64.tar.gz
install -m 755 raftlookupd lookupctl /usr/local/bin/
install -m 644 systemd/raftlookupd.service /etc/systemd/system/
install -D -m 644 systemd/raftlookupd.sysusers /etc/sysusers.d/raftlookupd.conf
install -D -m 644 systemd/raftlookupd.default /etc/default/raftlookupd
systemd-sysusers
systemctl daemon-reload
start_with_settings
serves /usr/local/bin/raftlookupd

: Its upgrade to a package, as docs/deploying.md says
install_package /now | tee /tmp/said
grep '/etc/systemd/system/raftlookupd.service overrides the unit of this package' /tmp/said
serves /usr/local/bin/raftlookupd
rm /usr/local/bin/{raftlookupd,lookupctl} /etc/systemd/system/raftlookupd.service /etc/sysusers.d/raftlookupd.conf
systemctl daemon-reload
systemctl restart raftlookupd
serves /usr/bin/raftlookupd

: A purge with the data path on a volume that an nsqd shares. RPM has no purge.
test "$1" = deb || exit 0
systemctl stop raftlookupd
mount -t tmpfs none $data
systemctl start raftlookupd
until raftlookupd healthcheck; do sleep 0.2; done
test -s $data/raft.db
touch $data/nsqd.dat
purge
test "$(ls -A $data)" = nsqd.dat
