#!/usr/bin/env bash
# Installs the programs, documentation, completions and systemd units under DESTDIR and PREFIX.
source "$(dirname "$0")/common.bash"

scripts/build.sh
umask 022
prefix=${PREFIX:-/usr/local}
to=${DESTDIR:-}$prefix

install -d "$to"/{bin,lib/systemd/system,lib/sysusers.d} \
	"$to"/share/{man/man1,man/man8,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
install bin/raftlookupd bin/lookupctl "$to/bin"

install -m 644 docs/man/raftlookupd.8 "$to/share/man/man8"
install -m 644 docs/man/lookupctl.1 "$to/share/man/man1"
go build -C deploy -o "$PWD/bin/documents" ./release/cmd/documents
bin/documents "$to/share/doc/raftlookupd"

bin/lookupctl completion bash >"$to/share/bash-completion/completions/lookupctl"
bin/lookupctl completion zsh >"$to/share/zsh/site-functions/_lookupctl"
bin/lookupctl completion fish >"$to/share/fish/vendor_completions.d/lookupctl.fish"

for unit in raftlookupd.service raftlookupd-{backup,enroll}.{service,timer}; do
	sed "s|/usr/local/bin/|$prefix/bin/|" "deploy/systemd/$unit" >"$to/lib/systemd/system/$unit"
done
install -m 644 deploy/systemd/raftlookupd.sysusers "$to/lib/sysusers.d/raftlookupd.conf"
