#!/usr/bin/env bash
# Starts the three replicas of `make cluster` with TLS, permissions and limits, until Ctrl-C. Certificates, a token and the
# data stay in $DATA (./data/secure).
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
		printf '\n%s\n' "${made#*$'\n\n'}" # the entry is below the token and an empty line
	} >"$DATA/auth.toml"
	printf '%s\n' "${made%%$'\n'*}" >"$DATA/token"
fi

secured=(
	# HTTP and nsqds, 4160 and 4161
	-tls-cert "$DATA/certs/REPLICA.pem" -tls-key "$DATA/certs/REPLICA-key.pem" -tls-root-ca-file "$DATA/certs/ca.pem"
	-tls-required -auth-file "$DATA/auth.toml"
	-max-connections 10000 -max-connections-per-address 5000 -max-watches 5000
	-max-topics 10000 -max-channels-per-topic 1000 -max-registrations-per-nsqd 10000
	# Other replicas, 4162 and 4163. With this, gossip is encrypted too.
	-cluster-tls require -cluster-tls-ca "$DATA/certs/ca.pem"
	-cluster-tls-cert "$DATA/certs/REPLICA.pem" -cluster-tls-key "$DATA/certs/REPLICA-key.pem"
)

cat <<END
Three replicas start now. Talk to them from another terminal, in $PWD:

  export LOOKUPCTL_ADDR=127.0.0.1:4161,127.0.0.1:4171,127.0.0.1:4181
  export LOOKUPCTL_CACERT=$DATA/certs/ca.pem LOOKUPCTL_TOKEN_FILE=$DATA/token
  bin/lookupctl members
  bin/lookupctl topic create events

  curl --cacert $DATA/certs/ca.pem -H "Authorization: Bearer \$(cat $DATA/token)" https://127.0.0.1:4161/topics
  SSL_CERT_FILE=$DATA/certs/ca.pem nsqd -broadcast-address=127.0.0.1 -lookupd-tcp-address=127.0.0.1:4160 \\
    -lookupd-tcp-address=127.0.0.1:4170 -lookupd-tcp-address=127.0.0.1:4180

END
exec bash deploy/cluster.sh "${secured[@]}"
