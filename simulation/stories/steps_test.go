package stories

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// step is a sentence that stories may use. do receives the words that stand in for the sentence's placeholders, and is
// repeated until it returns nil.
type step struct {
	sentence *regexp.Regexp
	do       func(s *story, args []string) error
}

var placeholders = strings.NewReplacer(
	"NAME", `(\w+)`,
	"REPLICA", `(\w+)`,
	"NSQD", `(\w+)`,
	"TOPIC", `(\S+)`,
	"CHANNEL", `(\S+)`,
	"NUMBER", `(\d+)`,
	"DURATION", `(\S+)`,
	"FLAGS", `(-.+)`,
	"TEXT", `"(.+)"`,
)

func newStep(sentence string, do func(*story, []string) error) step {
	return step{regexp.MustCompile("^" + placeholders.Replace(sentence) + "$"), do}
}

// onReplica returns a step whose only argument is a replica, and which cannot fail.
func onReplica(sentence string, do func(*story, *simulation.Replica)) step {
	return newStep(sentence, func(s *story, a []string) error {
		do(s, s.replica(a[0]))
		return nil
	})
}

// onFounders returns a step that acts on r1, r2 and r3 in turn.
func onFounders(sentence string, do func(*story, *simulation.Replica)) step {
	return newStep(sentence, func(s *story, _ []string) error {
		for _, r := range s.founders {
			do(s, r)
		}
		return nil
	})
}

// failing matches an action that must be rejected, and the words that the reason must contain.
var failing = regexp.MustCompile(`^(.+) fails with "(.+)"$`)

// reasonOf returns the part of an error that the replica has written.
func reasonOf(err error) string {
	if rejection, ok := errors.AsType[*api.Error](err); ok {
		return rejection.Message + ": " + rejection.Reason
	}
	return ""
}

// steps is the vocabulary of the stories. The first sentence that matches a line is used.
var steps = []step{
	// Aliases for replicas.
	newStep("let NAME be the leader", func(s *story, a []string) error { return s.nameLeader(a[0]) }),
	newStep("let NAME be a follower", func(s *story, a []string) error { return s.nameFollower(a[0]) }),

	// Nsqds.
	newStep("nsqd NSQD connects to REPLICA and registers TOPIC", func(s *story, a []string) error {
		return s.nsqd(a[0]).registerAndPing(s.replica(a[1]), a[2])
	}),
	newStep("nsqd NSQD connects to REPLICA and registers TOPIC without sending a PING",
		func(s *story, a []string) error { return s.nsqd(a[0]).register(s.replica(a[1]), a[2]) }),
	newStep("nsqd NSQD disconnects", func(s *story, a []string) error {
		s.nsqd(a[0]).disconnect()
		return nil
	}),
	newStep("nsqd NSQD disconnects from REPLICA", func(s *story, a []string) error {
		s.nsqd(a[0]).take(s.replica(a[1])).Close()
		return nil
	}),
	newStep("the connection from nsqd NSQD to REPLICA breaks", func(s *story, a []string) error {
		s.nsqd(a[0]).take(s.replica(a[1])).Reset()
		return nil
	}),
	newStep("from now on nsqds register topics at every replica", func(s *story, _ []string) error {
		return s.startWorkload()
	}),

	// Processes and their data.
	onReplica("start REPLICA", func(s *story, r *simulation.Replica) { s.start(r) }),
	newStep("start REPLICA with FLAGS", func(s *story, a []string) error {
		s.start(s.replica(a[0]), strings.Fields(a[1])...)
		return nil
	}),
	onReplica("start REPLICA alone", func(s *story, r *simulation.Replica) {
		r.Flags = s.flags
		s.start(r)
	}),
	onFounders("start all replicas", func(s *story, r *simulation.Replica) { s.start(r) }),
	onReplica("stop REPLICA", (*story).stop),
	onFounders("stop all replicas", (*story).stop),
	onReplica("kill REPLICA", func(_ *story, r *simulation.Replica) { r.Kill() }),
	onReplica("cut the power of REPLICA", func(_ *story, r *simulation.Replica) { r.PowerCut() }),
	onReplica("delete the data of REPLICA", func(_ *story, r *simulation.Replica) { r.Wipe() }),
	newStep("corrupt the file TEXT of REPLICA", func(s *story, a []string) error {
		return os.WriteFile(filepath.Join(s.replica(a[1]).DataPath(), a[0]), []byte("corrupt"), 0o600)
	}),
	newStep("delete the file TEXT of REPLICA", func(s *story, a []string) error {
		return os.Remove(filepath.Join(s.replica(a[1]).DataPath(), a[0]))
	}),
	onReplica("copy the data of REPLICA", (*story).copyData),
	onFounders("copy the data of all replicas", (*story).copyData),
	onReplica("restore the data of REPLICA", (*story).restoreData),
	onFounders("restore the data of all replicas", (*story).restoreData),
	onReplica("recover the cluster from REPLICA", (*story).recoverFrom),

	// The network and the clock.
	onReplica("partition REPLICA from the others", (*story).partition),
	newStep("cut the link between REPLICA and REPLICA", func(s *story, a []string) error {
		s.cutLink(s.replica(a[0]), s.replica(a[1]))
		return nil
	}),
	newStep("heal the network", func(s *story, _ []string) error {
		s.heal()
		return nil
	}),
	newStep("wait DURATION", func(s *story, a []string) error {
		d, err := time.ParseDuration(a[0])
		s.Must(err)
		time.Sleep(d)
		return nil
	}),

	// Operators and other HTTP clients.
	newStep("(create|delete) topic TOPIC at REPLICA", func(s *story, a []string) error {
		return s.replica(a[2]).Post("/topic/" + a[0] + "?topic=" + a[1])
	}),
	newStep("(create|delete) channel CHANNEL of TOPIC at REPLICA", func(s *story, a []string) error {
		return s.replica(a[3]).Post("/channel/" + a[0] + "?channel=" + a[1] + "&topic=" + a[2])
	}),
	newStep("save a backup at REPLICA", func(s *story, a []string) error { return s.saveBackup(s.replica(a[0])) }),
	newStep("restore the backup at REPLICA", func(s *story, a []string) error {
		return s.restoreBackup(s.replica(a[0]))
	}),
	newStep("transfer leadership to REPLICA", func(s *story, a []string) error {
		return s.postToLeader("/cluster/transfer?name=" + a[0])
	}),
	newStep("transfer leadership NUMBER times", func(s *story, a []string) error { return s.rotateLeader(a[0]) }),
	newStep("tell REPLICA to leave", func(s *story, a []string) error { return s.leave(s.replica(a[0])) }),
	newStep("tell REPLICA to leave without waiting for the response", func(s *story, a []string) error {
		return s.leaveAndDisconnect(s.replica(a[0]))
	}),
	newStep("tell REPLICA to join REPLICA", func(s *story, a []string) error {
		return s.replica(a[0]).Post("/cluster/join?address=" + s.replica(a[1]).GossipAddress())
	}),
	newStep("rotate the keys at REPLICA", func(s *story, a []string) error {
		return s.replica(a[0]).Post("/cluster/keyring?action=rotate")
	}),
	newStep("remove REPLICA", func(s *story, a []string) error {
		return s.postToLeader("/cluster/remove?name=" + a[0])
	}),

	// Expectations about the registry.
	newStep("(every|no) replica lists NSQD under TOPIC", func(s *story, a []string) error {
		return lists(s.running(), a[1], a[2], a[0] == "every")
	}),
	newStep("no replica with a quorum lists NSQD under TOPIC", func(s *story, a []string) error {
		return lists(s.connected(), a[0], a[1], false)
	}),
	newStep("from now on every replica lists NSQD under TOPIC", func(s *story, a []string) error {
		s.watchListing(a[0], a[1])
		return nil
	}),
	newStep("(every|no) replica has topic TOPIC", func(s *story, a []string) error {
		return hasTopic(s.running(), a[1], a[0] == "every")
	}),
	newStep("every acknowledged registration is listed", func(s *story, _ []string) error {
		return s.checkWorkload()
	}),
	newStep("linearizable reads see every acknowledged change", func(s *story, _ []string) error {
		return s.checkLinearizableReads()
	}),
	newStep("PINGs do not grow the log", func(s *story, _ []string) error { return s.checkPingsAreFree() }),
	newStep("all replicas agree", func(s *story, _ []string) error { return s.running().Agree() }),

	// Expectations about replicas.
	newStep("REPLICA evicts nsqd NSQD", func(s *story, a []string) error {
		return s.nsqd(a[1]).checkEvicted(s.replica(a[0]))
	}),
	newStep("REPLICA is ready", func(s *story, a []string) error { return s.replica(a[0]).Ready() }),
	newStep("REPLICA has no leader", func(s *story, a []string) error { return hasNoLeader(s.replica(a[0])) }),
	newStep("REPLICA is the leader", func(s *story, a []string) error { return s.hasRole(a[0], api.RoleLeader) }),
	newStep("REPLICA is a voter", func(s *story, a []string) error {
		return s.hasRole(a[0], api.RoleVoter, api.RoleLeader)
	}),
	newStep("REPLICA is a reader", func(s *story, a []string) error { return s.hasRole(a[0], api.RoleReader) }),
	newStep("REPLICA is not a member", func(s *story, a []string) error { return s.hasRole(a[0], api.RoleNone) }),
	newStep("REPLICA is waiting with the reason TEXT", func(s *story, a []string) error {
		return isWaiting(s.replica(a[0]), a[1])
	}),
	newStep("REPLICA exits with TEXT", func(s *story, a []string) error { return hasExited(s.replica(a[0]), a[1]) }),
}
