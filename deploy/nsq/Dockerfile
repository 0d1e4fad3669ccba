# This image replaces the official NSQ image on machines without access to a registry. It contains nsqd, nsqadmin and
# nsq_to_file of the pinned NSQ module at the same paths. `make image-nsq` builds the programs first.
FROM scratch
COPY bin/ /usr/local/bin/
COPY bin/ /
