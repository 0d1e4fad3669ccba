package manual

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// trial is a site whose two nsqds register with the replicas, while its consumer stays on the
// nsqlookupds old1 and old2.
type trial struct {
	*site
	setting, enter, leave string
	// sent counts the messages of the topic clicks, and awaitClicks waits for its consumer to get them.
	sent        int
	awaitClicks func(count int)
	// checkOrders checks that the backlog of the topic orders is complete.
	checkOrders func()
}

const trialSection = "docs/migrating.md#try-it-beside-your-nsqlookupds"

var (
	nsqlookupds = []string{"old1", "old2"}
	// instruction matches a reference to one or more steps of the installation, or a block of settings.
	instruction = regexp.MustCompile("(?:steps (\\d) to|step) (\\d) of \\[?the installation|```ini")
)

// startTrial follows steps 1 and 2 of the trial under traffic. The site also has the other machines.
func startTrial(t *testing.T, others ...string) *trial {
	t.Helper()
	harness.Long(t)
	// TestEveryProcedureIsRun searches the source for this link, so it must be a literal.
	blocks := steps(t, "docs/migrating.md#try-it-beside-your-nsqlookupds", 2)
	s := &trial{
		site:    newSite(t, append(others, "old1", "old2", "nsqd2")...),
		setting: settingsAt(t, trialSection),
		enter:   shortShadow(t, blocks[0]),
		leave:   blocks[1],
	}
	s.startNsqlookupds(nsqlookupds...)
	s.on("nsqd2").startService("nsqd", "nsqd -lookupd-tcp-address old1:4160 -lookupd-tcp-address old2:4160")
	s.createOrders("nsqd2")
	s.awaitOrders(nsqlookupds, "nsqd1", "nsqd2")
	s.declareTopics(nsqlookupds...)
	s.admin.run(`for h in old1 old2; do
		lookupctl --addr $h channel create clicks count
		lookupctl --addr $h channel create jobs retired
	done`)
	s.checkOrders = s.publish("nsqd1")
	s.awaitClicks = s.consume("clicks", "count", "old1")
	s.deliver()

	s.install()
	for _, name := range replicas {
		s.on(name).prints("lookupctl -o json status | jq '.ready, .voting.able'", "true 3")
		if !s.passesCheck(name) {
			t.Errorf("%s fails the check of step 1", name)
		}
	}
	s.on("lookup1").follow(s.enter)
	s.awaitLookupds("lookup1", "lookup2", "lookup3", "old1", "old2")
	s.deliver()
	return s
}

// install carries out the instructions of step 1 in the page's order.
func (s *trial) install() {
	s.t.Helper()
	for _, match := range instruction.FindAllStringSubmatch(stepText(s.t, trialSection, 1), -1) {
		if match[0] == "```ini" {
			for _, name := range replicas {
				s.on(name).addSettings(s.setting)
			}
			continue
		}
		first, err := strconv.Atoi(cmp.Or(match[1], match[2]))
		must(s.t, err)
		last, err := strconv.Atoi(match[2])
		must(s.t, err)
		for number := first; number <= last; number++ {
			switch text := stepText(s.t, "docs/deploying.md#install", number); {
			case strings.Contains(text, "```ini"):
				s.configure(replicas...)
			case strings.Contains(text, strings.TrimSpace(installSteps(s.t).start)):
				s.start(replicas...)
			}
		}
	}
}

// passesCheck reports whether a machine passes the check with which step 1 ends.
func (s *trial) passesCheck(name string) bool {
	s.t.Helper()
	check := quoted(s.t, stepText(s.t, trialSection, 1), "`([^`]+)` must soon list `([^`]+)`")
	return slices.Contains(strings.Fields(s.on(name).run(check[0])), check[1])
}

// shortShadow makes a block's shadow end after a few polls.
func shortShadow(t *testing.T, block string) string {
	t.Helper()
	return replace(t, block, "--for 24h", "--for 3s --every 500ms")
}

// awaitNoEphemeralChannels waits until the channels of keepBusy are gone. If the replicas were restarting when an nsqd
// deleted one, it stays for the grace period, and shadow reports it.
func (s *trial) awaitNoEphemeralChannels() {
	s.t.Helper()
	harness.Eventually(s.t, 2*time.Minute, func() error {
		channels, err := s.admin.try("curl -fsS 'lookup1:4161/channels?topic=orders'")
		if err == nil && strings.Contains(channels, "#ephemeral") {
			return fmt.Errorf("orders has the channels %s", channels)
		}
		return err
	})
}

// deliver publishes 100 messages on each nsqd, and waits until the consumer has all that were ever sent.
func (s *trial) deliver() {
	s.t.Helper()
	for _, nsqd := range []string{"nsqd1", "nsqd2"} {
		s.admin.run(fmt.Sprintf("seq %d %d | curl -fsS --data-binary @- %s:4151/mpub?topic=clicks",
			s.sent+1, s.sent+100, nsqd))
		s.sent += 100
	}
	s.awaitClicks(s.sent)
}

// deleteJobs deletes the topic jobs, and so its channel retired, at the nsqlookupds only.
func (s *trial) deleteJobs() {
	s.t.Helper()
	s.admin.run("for h in old1 old2; do curl -fsS -X POST $h:4161/topic/delete?topic=jobs; done")
}

// reuseJobs publishes to the deleted topic. Its first consumer gets the messages only if the channel
// retired has not come back.
func (s *trial) reuseJobs(lookupd string) {
	s.t.Helper()
	s.admin.run("seq 100 | curl -fsS --data-binary @- nsqd1:4151/mpub?topic=jobs")
	s.consume("jobs", "fresh", lookupd)(100)
}

// TestLeavingATrial deletes a topic on the old side and restarts an nsqd. It then leaves the trial
// twice: with healthy replicas, and after they have died.
func TestLeavingATrial(t *testing.T) {
	s := startTrial(t)
	lookup1 := s.on("lookup1")
	checkLeft := func() {
		t.Helper()
		s.admin.prints("curl -fsS nsqd{1,2}:4151/config/nsqlookupd_tcp_addresses | jq -r '.[]'",
			"old1:4160 old2:4160 old1:4160 old2:4160")
		s.awaitOrders(nsqlookupds, "nsqd1", "nsqd2")
		s.deliver()
	}

	s.deleteJobs()
	s.reuseJobs("old1")
	s.on("nsqd2").run("systemctl restart nsqd")
	s.awaitOrders(nsqlookupds, "nsqd1", "nsqd2")
	lookup1.fails(1, s.enter)
	lookup1.run("lookupctl channel delete --skip-nsqds jobs retired")
	lookup1.follow(s.enter)
	lookup1.run("lookupctl doctor")

	lookup1.follow(s.leave)
	checkLeft()

	lookup1.follow(s.enter)
	for _, name := range replicas {
		s.on(name).powerOff()
	}
	s.publishFirst()
	s.admin.follow(s.leave)
	checkLeft()
	s.checkOrders()
}

// TestLeavingATrialWithTLS adds an nsqd that requires TLS and a client certificate.
func TestLeavingATrialWithTLS(t *testing.T) {
	s := startTrial(t, "nsqd3")
	lookup1, nsqd3 := s.on("lookup1"), s.on("nsqd3")
	s.makeCertificates("lookupctl tls init nsqd3 --client admin --dir nsqds")
	for _, file := range []string{"ca.pem", "admin.pem", "admin-key.pem"} {
		lookup1.write("/var/home/"+file, s.admin.read("/var/home/nsqds/"+file))
	}
	nsqd3.write("/etc/ca.pem", s.admin.read("/var/home/nsqds/ca.pem"))
	nsqd3.write("/etc/nsqd.pem", s.admin.run("cat nsqds/nsqd3.pem nsqds/nsqd3-key.pem"))
	nsqd3.startService("nsqd", "nsqd -lookupd-tcp-address old1:4160 -lookupd-tcp-address old2:4160 "+
		"-tls-required=true -tls-cert /etc/nsqd.pem -tls-key /etc/nsqd.pem "+
		"-tls-client-auth-policy require-verify -tls-root-ca-file /etc/ca.pem")
	s.awaitAll(nsqlookupds, "nodes", ".producers | length", "3")
	const (
		curl      = "curl --cacert ca.pem --cert admin.pem --key admin-key.pem "
		addresses = curl + "-fsS https://nsqd3:4152/config/nsqlookupd_tcp_addresses | jq -r 'sort | .[]'"
		enrolled  = "lookup1:4160 lookup2:4160 lookup3:4160 old1:4160 old2:4160"
	)

	lookup1.fails(1, s.enter)
	names := quoted(t, stepText(t, trialSection, 2), "export their CA as `(\\w+)`[^`]+`(\\w+)` and `(\\w+)`")
	lookup1.run(fmt.Sprintf("export %s=ca.pem %s=admin.pem %s=admin-key.pem", names[0], names[1], names[2]))
	lookup1.follow(s.enter)
	lookup1.prints(addresses, enrolled)

	if out := lookup1.run(s.leave); !strings.Contains(out, "FAILED: nsqd3") {
		t.Errorf("the unchanged block does not report the nsqd that rejects it:\n%s", out)
	}
	lookup1.prints(addresses, enrolled)

	url := quoted(t, stepText(t, trialSection, 3), "replace `([^`]+)` with [^`]+`([^`]+)`")
	lookup1.follow(replace(t, s.leave, url[0], url[1], "curl ", curl))
	lookup1.prints(addresses, "old1:4160 old2:4160")
	s.awaitLookupds(nsqlookupds...)
	s.deliver()
	s.checkOrders()
}

// TestMigratingAfterATrial goes on to a complete migration, after a topic was deleted on the old side.
func TestMigratingAfterATrial(t *testing.T) {
	s := startTrial(t)
	lookup1 := s.on("lookup1")
	s.deleteJobs()
	lookup1.fails(1, s.enter)
	lookup1.run("lookupctl topic delete --skip-nsqds jobs")
	lookup1.follow(s.enter)

	const file = "/etc/default/raftlookupd"
	for _, name := range replicas {
		s.on(name).write(file, strings.Replace(s.on(name).read(file), s.setting, "", 1))
		s.on(name).run("systemctl restart raftlookupd")
		s.publishFirst()
	}
	s.admin.eventually(installSteps(t).check)
	s.awaitVoters(replicas...)
	if s.passesCheck("lookup1") {
		t.Error("a replica without the setting passes the check of step 1")
	}
	s.deliver()

	move := steps(t, "docs/migrating.md#move-to-other-machines-or-ports", 4)
	s.admin.follow(move[0])
	s.awaitNoEphemeralChannels()
	s.admin.follow(shortShadow(t, move[1]))
	s.awaitClicks = s.consume("clicks", "count", "lookup1")
	s.admin.follow(move[2])
	for _, name := range nsqlookupds {
		s.on(name).run("systemctl stop nsqlookupd")
	}

	s.awaitLookupds(replicas...)
	s.awaitOrders(replicas, "nsqd1", "nsqd2")
	s.publishFirst()
	s.deliver()
	s.reuseJobs("lookup1")
	s.checkOrders()
}
