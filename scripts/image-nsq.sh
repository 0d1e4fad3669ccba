#!/usr/bin/env bash
# Builds the image raftlookupd-nsq:latest with NSQ's programs, for machines without a registry.
source "$(dirname "$0")/common.bash"

for program in nsqd nsqadmin nsq_to_file; do
	(cd e2e && build_for_image -buildvcs=false -o "../deploy/nsq/bin/$program" "github.com/nsqio/nsq/apps/$program")
done
docker build -q -t raftlookupd-nsq:latest deploy/nsq
