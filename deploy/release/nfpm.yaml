# The contents of the deb and rpm packages; see https://nfpm.goreleaser.com/configuration
# PROGRAMS and WORK are directories that packages.go supplies.
name: raftlookupd
arch: ${ARCH}
version: ${VERSION}
section: net
priority: optional
maintainer: raftlookupd authors <raftlookupd@users.noreply.github.com>
description: |
  Clustered drop-in replacement for nsqlookupd
  raftlookupd is the discovery service of the NSQ message queue. It speaks
  nsqlookupd's protocols, and keeps its registry in a Raft log. Several
  replicas share one registry and return the same results.
homepage: https://github.com/raftlookupd/raftlookupd
license: MIT
scripts:
  postinstall: postinstall.sh
  preremove: preremove.sh
  postremove: postremove.sh
contents:
  - {src: "${PROGRAMS}/raftlookupd", dst: /usr/bin/raftlookupd, expand: true, file_info: {mode: 0755}}
  - {src: "${PROGRAMS}/lookupctl", dst: /usr/bin/lookupctl, expand: true, file_info: {mode: 0755}}
  - {src: "${WORK}/packaged/raftlookupd.service", dst: /usr/lib/systemd/system/raftlookupd.service, expand: true, file_info: {mode: 0644}}
  - src: "${WORK}/packaged/raftlookupd-backup.service"
    dst: /usr/lib/systemd/system/raftlookupd-backup.service
    expand: true
    file_info: {mode: 0644}
  - src: "${WORK}/linux/systemd/raftlookupd-backup.timer"
    dst: /usr/lib/systemd/system/raftlookupd-backup.timer
    expand: true
    file_info: {mode: 0644}
  - src: "${WORK}/packaged/raftlookupd-enroll.service"
    dst: /usr/lib/systemd/system/raftlookupd-enroll.service
    expand: true
    file_info: {mode: 0644}
  - src: "${WORK}/linux/systemd/raftlookupd-enroll.timer"
    dst: /usr/lib/systemd/system/raftlookupd-enroll.timer
    expand: true
    file_info: {mode: 0644}
  - {src: "${WORK}/linux/systemd/raftlookupd.sysusers", dst: /usr/lib/sysusers.d/raftlookupd.conf, expand: true, file_info: {mode: 0644}}
  # dpkg stops to ask if both the operator and the package have changed a conffile, so the deb ships only a template,
  # which postinstall.sh copies once. rpm keeps the operator's file without asking.
  - {src: "${WORK}/linux/systemd/raftlookupd.default", dst: /usr/share/raftlookupd/raftlookupd.default, expand: true, file_info: {mode: 0644}}
  - {src: "${WORK}/linux/systemd/raftlookupd.default", dst: /etc/default/raftlookupd, packager: rpm, expand: true, type: "config|noreplace", file_info: {mode: 0644}}
  - {src: "${WORK}/common/man/raftlookupd.8", dst: /usr/share/man/man8/raftlookupd.8, expand: true, file_info: {mode: 0644}}
  - {src: "${WORK}/common/man/lookupctl.1", dst: /usr/share/man/man1/lookupctl.1, expand: true, file_info: {mode: 0644}}
  - {src: "${WORK}/common/completions/lookupctl.bash", dst: /usr/share/bash-completion/completions/lookupctl, expand: true, file_info: {mode: 0644}}
  - {src: "${WORK}/common/completions/_lookupctl", dst: /usr/share/zsh/vendor-completions/_lookupctl, packager: deb, expand: true, file_info: {mode: 0644}}
  - {src: "${WORK}/common/completions/_lookupctl", dst: /usr/share/zsh/site-functions/_lookupctl, packager: rpm, expand: true, file_info: {mode: 0644}}
  - {src: "${WORK}/common/completions/lookupctl.fish", dst: /usr/share/fish/vendor_completions.d/lookupctl.fish, expand: true, file_info: {mode: 0644}}
  - {src: "${WORK}/common/LICENSE", dst: /usr/share/doc/raftlookupd/copyright, expand: true, file_info: {mode: 0644}}
  - {src: "${WORK}/common/THIRD-PARTY-LICENSES.txt", dst: /usr/share/doc/raftlookupd/THIRD-PARTY-LICENSES.txt, expand: true, file_info: {mode: 0644}}
  - {src: "${WORK}/packaged/documents", dst: /usr/share/doc/raftlookupd, expand: true, file_info: {mode: 0644}}
overrides:
  # systemd-sysusers creates the user.
  deb: {depends: [systemd | systemd-standalone-sysusers]}
  rpm: {depends: [/usr/bin/systemd-sysusers]}
rpm:
  buildhost: localhost # A fixed name keeps the build reproducible.
