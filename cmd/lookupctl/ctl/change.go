package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/drain"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/spf13/cobra"
)

func (p *program) topicCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topic",
		Short: "Create, delete or tombstone a topic",
		Long: `topic creates, deletes or tombstones a topic. Each command returns once a quorum
has committed the change. To list topics, run 'lookupctl topics'.`,
		Example: `  lookupctl topic create greetings
  lookupctl topic tombstone greetings nsqd1:4151`,
	}
	cmd.AddCommand(p.changeCommand("/topic/create", &cobra.Command{
		Use:               "create TOPIC",
		Short:             "Create a topic",
		Long:              "create creates a topic. It succeeds if the topic already exists.",
		Example:           "  lookupctl topic create greetings",
		ValidArgsFunction: cobra.NoFileCompletions, // The topic does not exist yet.
	}), p.changeCommand("/topic/delete", &cobra.Command{
		Use:   "delete TOPIC",
		Short: "Delete a topic and its channels",
		Long: `delete removes a topic, its channels and their nsqd registrations from the
registry. It does not delete the topic from the nsqds, which register it again
when they reconnect. Use nsqadmin to delete it from both.

If an nsqd still has the topic, or if the topic does not exist, delete prints a
warning and exits with 0.`,
		Example: "  lookupctl topic delete greetings",
	}), p.changeCommand("/topic/tombstone", &cobra.Command{
		Use:   "tombstone TOPIC NODE",
		Short: "Temporarily hide an nsqd from a topic's consumers",
		Long: `tombstone hides an nsqd from lookups of a topic for -tombstone-lifetime (45
seconds by default). Run it before you delete the topic on that nsqd, so that
consumers do not reconnect and recreate the topic. If the nsqd does not have the
topic, tombstone only prints a warning.

NODE is a name from 'lookupctl nodes'. You can also use the nsqd's host, its
host with the TCP or HTTP port, or its URL.`,
		Example: "  lookupctl topic tombstone greetings nsqd1:4151",
	}))
	return cmd
}

func (p *program) channelCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "channel",
		Short: "Create or delete a channel",
		Long: `channel creates or deletes a channel. Each command returns once a quorum has
committed the change. To list channels, run 'lookupctl channels TOPIC'.`,
		Example: `  lookupctl channel create greetings archive
  lookupctl channel delete greetings archive`,
	}
	cmd.AddCommand(p.changeCommand("/channel/create", &cobra.Command{
		Use:   "create TOPIC CHANNEL",
		Short: "Create a channel, and its topic if needed",
		Long: `create creates a channel, and also its topic if necessary. It succeeds if the
channel already exists.`,
		Example: "  lookupctl channel create greetings archive",
	}), p.changeCommand("/channel/delete", &cobra.Command{
		Use:   "delete TOPIC CHANNEL",
		Short: "Delete a channel",
		Long: `delete removes a channel and its nsqd registrations from the registry. It does
not delete the channel from the nsqds, which register it again when they
reconnect. Use nsqadmin to delete it from both.

If an nsqd still has the channel, delete prints a warning and exits with 0.`,
		Example: "  lookupctl channel delete greetings archive",
	}))
	return cmd
}

// changeCommand sets up cmd to POST its arguments to path, and returns cmd.
func (p *program) changeCommand(path string, cmd *cobra.Command) *cobra.Command {
	cmd.RunE = p.online(func(ctx context.Context, args []string) error {
		c := Changed{Done: cmd.Name() + "d", Topic: args[0]} // "created", "deleted" or "tombstoned"
		var err error
		switch path {
		case "/topic/delete":
			if c.Topic == "*" {
				return usagef("topic delete does not accept *, which would delete every topic")
			}
			err = p.requireTopic(ctx, c.Topic)
		case "/topic/tombstone":
			if c.Node, err = p.resolveNode(ctx, c.Topic, args[1]); c.Node == "" {
				c.Node = args[1]
			}
		case "/channel/create":
			c.Channel = args[1]
		case "/channel/delete":
			c.Channel = args[1]
			err = p.requireChannel(ctx, c.Topic, c.Channel)
		}
		var absent absentError
		if errors.As(err, &absent) && path != "/channel/delete" {
			p.note("lookupctl: warning: %v", err)
			return p.show(c, func(*page) {})
		}
		if err != nil {
			return err
		}
		var warning []string
		if cmd.Name() == "delete" {
			warning = p.liveWarning(ctx, c.Topic, c.Channel)
		}
		if err := p.client.do(ctx, http.MethodPost, path,
			params("topic", c.Topic, "channel", c.Channel, "node", c.Node), nil); err != nil {
			return err
		}
		for _, line := range warning {
			p.note("%s", line)
		}
		return p.show(c, func(pg *page) {
			switch {
			case c.Channel != "":
				pg.line("%s channel %s of topic %s", c.Done, c.Channel, c.Topic)
			case c.Node != "":
				pg.line("%s %s for topic %s", c.Done, c.Node, c.Topic)
			default:
				pg.line("%s topic %s", c.Done, c.Topic)
			}
		})
	})
	return cmd
}

// nsqlookupd responds with 200 when the topic to delete does not exist, and when the nsqd to
// tombstone does not have the topic. To catch typos, lookupctl checks the target before it sends
// such a write. If the check itself fails, lookupctl sends the write anyway, because the write's
// error is more informative.

// absentError reports that the target of a write does not exist. Where nsqlookupd would respond
// with 200, it is only a warning, so that cleanup scripts stay idempotent.
type absentError struct{ text string }

func (e absentError) Error() string { return e.text }

func absentf(format string, args ...any) error { return absentError{fmt.Sprintf(format, args...)} }

// requireTopic returns an absentError when the topic does not exist.
func (p *program) requireTopic(ctx context.Context, topic string) error {
	topics, err := p.client.topics(ctx, linearizable)
	if err != nil || slices.Contains(topics, topic) {
		return nil
	}
	return absentf("topic %s does not exist; topics: %s", topic, cmp.Or(abbreviate(topics, 10), "none"))
}

// requireChannel returns an error when the topic has no such channel.
func (p *program) requireChannel(ctx context.Context, topic, channel string) error {
	channels, err := p.client.channels(ctx, topic, linearizable)
	switch {
	case err != nil || slices.Contains(channels, channel):
		return nil
	case len(channels) == 0:
		return cmp.Or(p.requireTopic(ctx, topic), fmt.Errorf("topic %s has no channels", topic))
	}
	return fmt.Errorf("topic %s has no channel %s; its channels: %s", topic, channel, abbreviate(channels, 10))
}

// resolveNode returns the registry's node value for the nsqd that the user calls name. The nsqd
// must have the topic, unless topic is "*".
func (p *program) resolveNode(ctx context.Context, topic, name string) (string, error) {
	nodes, err := p.client.nodes(ctx, linearizable)
	if err != nil {
		return name, nil
	}
	having := nodes
	if topic != "*" {
		having = withTopic(nodes, topic)
	}
	node, err := onlyNode(having, name)
	switch {
	case node != "" || err != nil:
		return node, err
	case len(nodes) == 0:
		return "", absentf("no nsqds are registered")
	case len(having) == 0:
		return "", cmp.Or(p.requireTopic(ctx, topic), absentf("no nsqd has topic %s", topic))
	}
	return "", absentf("nsqd %s does not have topic %s; nsqds that have it: %s",
		name, topic, abbreviate(nodeNames(having), 10))
}

// onlyNode returns the node that matches name, or "" if none does. It returns an error if name is
// ambiguous.
func onlyNode(nodes []Node, name string) (string, error) {
	switch found := matchNodes(nodes, name); len(found) {
	case 0:
		return "", nil
	case 1:
		return found[0], nil
	default:
		return "", fmt.Errorf("%s matches several nsqds; choose one of: %s", name, abbreviate(found, 10))
	}
}

// nodeNames returns the sorted, distinct names of nodes.
func nodeNames(nodes []Node) []string {
	var names []string
	for _, n := range nodes {
		names = append(names, n.Node)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// matchNodes returns the nodes that name can refer to. name is a URL, host:port or host. An exact
// match wins. Otherwise the host may be an nsqd's broadcast address, hostname or remote IP, and the
// port may be its HTTP or TCP port.
func matchNodes(nodes []Node, name string) []string {
	if _, rest, found := strings.Cut(name, "://"); found {
		name, _, _ = strings.Cut(rest, "/")
	}
	all := nodeNames(nodes)
	if slices.Contains(all, name) {
		return []string{name}
	}
	host, port, err := net.SplitHostPort(name)
	if err != nil {
		host, port = strings.Trim(name, "[]"), ""
	}
	return nodeNames(slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool {
		remote, _, _ := net.SplitHostPort(n.RemoteAddress)
		knownAs := func(known string) bool { return sameHost(host, known) }
		return !slices.ContainsFunc([]string{n.BroadcastAddress, n.Hostname, remote}, knownAs) ||
			!slices.Contains([]string{"", strconv.Itoa(n.HTTPPort), strconv.Itoa(n.TCPPort)}, port)
	}))
}

// sameHost compares host names case-insensitively and IP addresses by value.
func sameHost(a, b string) bool {
	x, errA := netip.ParseAddr(a)
	y, errB := netip.ParseAddr(strings.Trim(b, "[]"))
	if errA == nil && errB == nil {
		return x.Unmap() == y.Unmap()
	}
	return a != "" && strings.EqualFold(a, b)
}

// abbreviate joins up to most names and counts the rest.
func abbreviate(names []string, most int) string {
	text := strings.Join(names[:min(len(names), most)], ", ")
	if more := len(names) - most; more > 0 {
		text += fmt.Sprintf(", and %d more", more)
	}
	return text
}

const drainPath = "/producer/drain"

func (p *program) drainCommand() *cobra.Command {
	var reason string
	var wait, undo bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Drain an nsqd before stopping it",
		Long: `drain takes an nsqd out of service without losing or delaying messages.
Publishers that use /publishers stop sending to it, while consumers still find
it and finish its messages. A drain covers all current and future topics and
survives restarts. It lasts until you run --undo, or until the nsqd has been
disconnected for 24 hours.

With --wait, drain polls the nsqd, shows how many messages remain, and returns
when the nsqd is safe to stop. Publishers that use a fixed address are not
affected by a drain, so reconfigure them first.

Draining an nsqd that has already stopped retires it: the cluster stops
reporting it as offline. An nsqd that later starts at the same address is not
drained.

NODE is a name from 'lookupctl nodes'. You can also use the nsqd's host, its
host with the TCP or HTTP port, or its URL.`,
		Example: `  lookupctl drain nsqd1:4151 --reason reboot --wait   # returns when it is safe to stop
  lookupctl drain nsqd1:4151 --undo                   # put it back into service`,
	}
	cmd.Flags().StringVar(&reason, "reason", "",
		"`text` to show next to the nsqd in 'lookupctl nodes' and on the status page")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the nsqd has no messages left")
	cmd.Flags().BoolVar(&undo, "undo", false, "end the drain, so that the nsqd receives new messages again")
	cmd.RunE = p.online(func(ctx context.Context, args []string) error {
		if undo && (wait || reason != "") {
			return usagef("--undo cannot be combined with --wait or --reason")
		}
		return p.drain(ctx, args[0], reason, wait, undo)
	})
	return cmd
}

func (p *program) drain(ctx context.Context, name, reason string, wait, undo bool) error {
	node, err := p.resolveDrained(ctx, name)
	if errors.As(err, new(absentError)) && !undo {
		return p.retire(ctx, name, wait, err)
	}
	if err != nil {
		return err
	}
	query := params("node", node, "reason", reason)
	if undo {
		query.Set("undo", "true")
	}
	if err := p.client.do(ctx, http.MethodPost, drainPath, query, nil); err != nil {
		return err
	}
	// The drain is committed, so interrupting the wait leaves no write in doubt.
	p.client.posted.Store(false)
	if wait {
		if err := p.awaitEmpty(ctx, node); err != nil {
			return err
		}
	}
	return p.show(Draining{Node: node, Drained: !undo, Empty: wait}, func(pg *page) {
		switch {
		case undo:
			pg.line("%s is no longer drained", node)
		case wait:
			pg.line("%s has no messages left and is safe to stop", node)
		default:
			pg.line("drained %s; 'lookupctl drain %s --wait' returns when it is safe to stop", node, node)
		}
	})
}

// resolveDrained returns the node value for the nsqd that the user calls name. It also matches
// drained nsqds that have disconnected.
func (p *program) resolveDrained(ctx context.Context, name string) (string, error) {
	nodes, err := p.client.nodes(ctx, linearizable)
	if err != nil {
		return name, nil // The drain request will report the problem.
	}
	for _, d := range p.client.drained(ctx) {
		host := d.Node[:max(0, strings.LastIndexByte(d.Node, ':'))]
		nodes = append(nodes, Node{Producer: Producer{Node: d.Node, BroadcastAddress: host}})
	}
	node, err := onlyNode(nodes, name)
	switch {
	case node != "" || err != nil:
		return node, err
	case len(nodes) == 0:
		return "", absentf("no nsqds are registered")
	}
	return "", absentf("unknown nsqd %s; nsqds: %s", name, abbreviate(nodeNames(nodes), 10))
}

// awaitEmpty polls the nsqd until it is safe to stop, and prints the remaining messages whenever
// they change. It gives up if the nsqd does not respond for the duration of --timeout.
func (p *program) awaitEmpty(ctx context.Context, node string) error {
	client := p.nsqdAPI().HTTP
	defer client.CloseIdleConnections()
	var watch drain.Watch
	said, answered := "", time.Now()
	for {
		left, err := drain.Ask(ctx, client, node)
		now := ""
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil && time.Since(answered) >= p.flags.timeout:
			return fmt.Errorf("%s is drained, but its remaining messages cannot be counted: %w%s", node, err,
				cmp.Or(adviceOnTLS(err), "; run this from a machine that can reach its HTTP port"))
		case err != nil:
			now = fmt.Sprintf("%v; retrying", err)
		case watch.Busy(left):
			now = "empty, but still receiving messages; check that publishers use /publishers"
		case left.Messages() > 0:
			now = left.String()
		}
		if err == nil {
			answered = time.Now()
			if watch.Add(left) {
				return nil
			}
		}
		if now != "" && now != said {
			said = now
			p.note("%s: %s", node, now)
		}
		if !await.Sleep(ctx, p.progressEvery) {
			return ctx.Err()
		}
	}
}

// drained returns the drained nsqds. It returns nil if the request fails, as it does with older
// releases.
func (c *client) drained(ctx context.Context) []api.Drained {
	var answer api.Nsqds
	_ = c.get(ctx, nsqdsPath, nil, &answer)
	return answer.Drained
}
