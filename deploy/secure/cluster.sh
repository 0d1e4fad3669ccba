#!/usr/bin/env bash
# Starts the three replicas of `make cluster` with TLS, authentication and limits, until Ctrl-C. The certificates, a token
# and the data are kept in $DATA (./data/secure by default).
set -euo pipefail
cd "$(dirname "$0")/../.."
export DATA=${DATA:-data/secure}
umask 077
mkdir -p "$DATA"
bin/lookupctl tls init r1 r2 r3 --client admin --dir "$DATA/certs" >/dev/null
if ! [[ -s $DATA/token ]]; then
	made=$(bin/lookupctl token create operator --may read,write,admin,debug)
	{
		cat deploy/secure/auth.toml
		printf '\n%s\n' "${made#*$'\n\n'}" # The entry follows the token and a blank line.
	} >"$DATA/auth.toml"
	printf '%s\n' "${made%%$'\n'*}" >"$DATA/token"
fi

secured=(
	# The ports for nsqds (4160) and HTTP (4161).
	-tls-cert "$DATA/certs/REPLICA.pem" -tls-key "$DATA/certs/REPLICA-key.pem" -tls-root-ca-file "$DATA/certs/ca.pem"
	-tls-required -tls-exempt-nsqd=auto -auth-file "$DATA/auth.toml"
	-max-connections 10000 -max-connections-per-address 5000 -max-watches 5000
	-max-topics 10000 -max-channels-per-topic 1000 -max-registrations-per-nsqd 10000
	# The ports for other replicas (4162 and 4163). This also encrypts gossip.
	-cluster-tls require -cluster-tls-ca "$DATA/certs/ca.pem"
	-cluster-tls-cert "$DATA/certs/REPLICA.pem" -cluster-tls-key "$DATA/certs/REPLICA-key.pem"
)

cat <<END
Starting three replicas. To use them, open another terminal in $PWD:

  export LOOKUPCTL_ADDR=127.0.0.1:4161,127.0.0.1:4171,127.0.0.1:4181
  export LOOKUPCTL_CACERT=$DATA/certs/ca.pem LOOKUPCTL_TOKEN_FILE=$DATA/token
  bin/lookupctl members
  bin/lookupctl topic create events

  curl --cacert $DATA/certs/ca.pem -H "Authorization: Bearer \$(cat $DATA/token)" https://127.0.0.1:4161/topics
  nsqd -broadcast-address=127.0.0.1 -lookupd-tcp-address=127.0.0.1:4160 \\
    -lookupd-tcp-address=127.0.0.1:4170 -lookupd-tcp-address=127.0.0.1:4180

END
exec bash deploy/cluster.sh "${secured[@]}"
