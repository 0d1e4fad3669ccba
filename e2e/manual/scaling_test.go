package manual

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

func TestDeletingManyChannels(t *testing.T) {
	s := newCluster(t, "app")
	blocks := steps(t, "docs/scaling.md#deleting-many-channels", 2)
	list, deleteListed := blocks[0], blocks[1]

	s.admin.run(`curl -fsS -X POST nsqd1:4151/topic/create?topic=events
		for channel in archive worker-1 worker-2 worker-3 worker-live; do
			curl -fsS -X POST "nsqd1:4151/channel/create?topic=events&channel=$channel"
		done`)
	// The pause stops the consumer from taking the message that its channel has to keep.
	s.admin.run("curl -fsS -X POST 'nsqd1:4151/channel/pause?topic=events&channel=worker-live'")
	s.admin.run("curl -fsS -d kept nsqd1:4151/pub?topic=events")
	s.on("app").addProgram(harness.Programs.NsqToFile, "/bin/nsq_to_file")
	s.on("app").startService("consumer",
		"nsq_to_file -topic events -channel worker-live -output-dir . -nsqd-tcp-address nsqd1:4150")

	const channels = `curl -fsS 'nsqd1:4151/stats?format=json&topic=events' |
		jq -r '.topics[].channels[] | "\(.channel_name):depth=\(.depth),clients=\(.client_count)"'`
	s.admin.prints(channels, "archive:depth=1,clients=0 worker-1:depth=1,clients=0 worker-2:depth=1,clients=0 "+
		"worker-3:depth=1,clients=0 worker-live:depth=1,clients=1")
	s.awaitAll(replicas, "lookup events", ".channels | sort[]", "archive worker-1 worker-2 worker-3 worker-live")

	s.admin.follow(list)
	s.admin.prints("sort unused.txt", "worker-1 worker-2 worker-3")
	s.admin.run(deleteListed)
	s.admin.prints(channels, "archive:depth=1,clients=0 worker-live:depth=1,clients=1")
	s.awaitAll(replicas, "lookup events", ".channels | sort[]", "archive worker-live")

	s.admin.follow(list)
	s.admin.prints("cat unused.txt", "")
}
