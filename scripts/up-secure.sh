#!/usr/bin/env bash
# Runs three replicas in containers with TLS, authentication and limits.
# deploy/secure/docker-compose.yml explains how to connect.
source "$(dirname "$0")/common.bash"

make image
compose -f docker-compose.yml -f deploy/secure/docker-compose.yml up -d
