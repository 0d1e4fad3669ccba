# The image contains only the static programs and their licenses. `make image` first builds bin/linux.
FROM scratch
COPY bin/linux/raftlookupd bin/linux/lookupctl /
# The packages install the licenses at the same paths.
COPY LICENSE /usr/share/doc/raftlookupd/copyright
COPY bin/linux/THIRD-PARTY-LICENSES.txt /usr/share/doc/raftlookupd/
# These are the paths of nsqlookupd in the image nsqio/nsq, for a command that replaces the entrypoint.
COPY deploy/image/nsqlookupd /
COPY deploy/image/nsqlookupd /bin/
COPY deploy/image/nsqlookupd /usr/local/bin/
# A new volume inherits the owner of /data, so it must belong to the user below.
COPY --chown=65532:65532 deploy/empty /data
USER 65532:65532
VOLUME /data
EXPOSE 4160 4161 4162 4163/tcp 4163/udp
# Docker Swarm replaces an unhealthy container, so this checks liveness, not readiness. A replica responds
# only after it has loaded its Raft log, which may take up to five minutes.
HEALTHCHECK --interval=5s --timeout=5s --start-period=5m --retries=12 CMD ["/raftlookupd", "healthcheck", "/livez"]
ENTRYPOINT ["/raftlookupd", "-data-path", "/data"]
