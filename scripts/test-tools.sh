#!/usr/bin/env bash
# Installs the Debian packages that the end-to-end and packaging tests need. Requires root.
source "$(dirname "$0")/common.bash"

# Only the programs are unpacked, because installing the package would start a Prometheus server.
install_prometheus() {
	local dir program
	dir=$(mktemp -d)
	apt-get update -qq
	# Debian 13 has a package for each program, and Debian 12 has both programs in the first.
	for program in prometheus promtool; do
		[[ -e $dir/usr/bin/$program ]] ||
			(cd "$dir" && apt-get download -qq "$program" && dpkg-deb -x "$program"_*.deb .)
	done
	install -t /usr/local/bin "$dir/usr/bin/prometheus" "$dir/usr/bin/promtool"
	rm -r "$dir"
}

# Each program that the tests run, and the package that contains it.
declare -A package_of=(
	[make]=make [git]=git [gcc]="gcc libc6-dev" [strace]=strace [mount]=mount [ip]=iproute2 [nft]=nftables
	[fsfreeze]=util-linux [mkfs.ext4]=e2fsprogs [chromium]=chromium [haproxy]=haproxy [nginx]=nginx [jq]=jq
	[mmdebstrap]=mmdebstrap [systemd-nspawn]=systemd-container [qemu-aarch64-static]=qemu-user-static
)
missing=()
for program in "${!package_of[@]}"; do
	command -v "$program" >/dev/null || read -ra missing <<<"${missing[*]} ${package_of[$program]}"
done
# Ubuntu lacks the keyring that mmdebstrap needs.
[[ -e /usr/share/keyrings/debian-archive-keyring.gpg ]] || missing+=(debian-archive-keyring)

if ! command -v prometheus >/dev/null || ! command -v promtool >/dev/null; then
	install_prometheus
fi
if ((${#missing[@]} == 0)); then
	exit
fi
apt-get update -qq
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"

# The tests start their own load balancers.
for service in haproxy nginx; do
	if [[ -d /run/systemd/system && " ${missing[*]} " == *" $service "* ]]; then
		systemctl disable --now "$service"
	fi
done
