package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

var errBadStep = errors.New("bad step")

// player plays a history against both twins, one step per line, and compares every response.
// testdata/README.md describes the steps.
type player struct {
	twins
	conns map[string]*connPair
}

// connPair is one connection to each of the twins.
type connPair struct {
	nsqlookupd, raftlookupd *nsqdconn.Conn
	// producer is the producer's key once IDENTIFY has been sent.
	producer string
}

func newPlayer(w twins) *player { return &player{twins: w, conns: map[string]*connPair{}} }

// step plays one line. It returns a *difference if the twins respond differently.
func (p *player) step(line string) error {
	verb, rest, _ := strings.Cut(line, " ")
	switch verb {
	case "", "#":
		return nil
	case "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS":
		target, body, _ := strings.Cut(rest, " ")
		return p.request(verb, target, body)
	case "REQUEST":
		text, err := unquote(rest)
		if err != nil {
			return err
		}
		return p.rawRequest(text)
	case "listings":
		return p.listings(strings.Fields(rest)...)
	}
	act, argument, _ := strings.Cut(rest, " ")
	return p.act(verb, act, argument)
}

// act plays a step on the named connection.
func (p *player) act(name, act, argument string) error {
	if act == "dial" || act == "open" {
		return p.connect(name, act == "open")
	}
	c := p.conns[name]
	if c == nil {
		return fmt.Errorf("%w: no connection %s", errBadStep, name)
	}
	switch act {
	case "identify":
		return p.identify(name, c, argument)
	case "says":
		line, err := unquote(argument)
		if err != nil {
			return err
		}
		return p.exchange(name, c, line+"\n")
	case "sends":
		text, err := unquote(argument)
		if err != nil {
			return err
		}
		return c.both(func(c *nsqdconn.Conn) error { return c.Send(text) })
	case "answer":
		return p.exchange(name, c, "")
	case "shut":
		return c.both(closeWrite)
	case "closed":
		return p.expectClosed(name, c)
	case "leave":
		return p.leave(name, c)
	case "is":
		c.producer = argument
		return nil
	}
	return fmt.Errorf("%w: %s cannot %q", errBadStep, name, act)
}

// unquote decodes a Go string literal, which lets a step contain any byte. Other text is returned
// unchanged.
func unquote(text string) (string, error) {
	if !strings.HasPrefix(text, `"`) {
		return text, nil
	}
	s, err := strconv.Unquote(text)
	if err != nil {
		return "", fmt.Errorf("%w: %s: %w", errBadStep, text, err)
	}
	return s, nil
}

func (p *player) connect(name string, withMagic bool) error {
	if p.conns[name] != nil {
		return fmt.Errorf("%w: connection %s exists", errBadStep, name)
	}
	how := nsqdconn.Dial
	if withMagic {
		how = nsqdconn.Open
	}
	theirs, err := how(p.oracle.TCP)
	if err != nil {
		return err
	}
	ours, err := how(p.ours.TCP)
	if err != nil {
		theirs.Close()
		return err
	}
	p.conns[name] = &connPair{nsqlookupd: theirs, raftlookupd: ours}
	return nil
}

func (c *connPair) both(f func(*nsqdconn.Conn) error) error {
	return errors.Join(f(c.nsqlookupd), f(c.raftlookupd))
}

func closeWrite(c *nsqdconn.Conn) error {
	half, ok := c.Conn.(interface{ CloseWrite() error })
	if !ok {
		return fmt.Errorf("%w: not a TCP connection", errBadStep)
	}
	return half.CloseWrite()
}

// identify sends IDENTIFY. The argument is either address:tcp_port:http_port or a complete body.
func (p *player) identify(name string, c *connPair, argument string) error {
	body, err := unquote(argument)
	if err != nil {
		return err
	}
	if parts := strings.Split(body, ":"); len(parts) == 3 && !strings.HasPrefix(body, "{") {
		tcpPort, err := strconv.Atoi(parts[1])
		if err != nil {
			return fmt.Errorf("%w: %w", errBadStep, err)
		}
		httpPort, err := strconv.Atoi(parts[2])
		if err != nil {
			return fmt.Errorf("%w: %w", errBadStep, err)
		}
		body = nsqdconn.Identity(parts[0], tcpPort, httpPort)
	}
	var info harness.Producer
	if json.Unmarshal([]byte(body), &info) == nil && c.producer == "" {
		c.producer = info.Key()
	}
	return p.exchange(name, c, nsqdconn.IdentifyCommand(body))
}

// exchange sends text, if any, and compares the responses. After an error response it also compares
// whether the connection is closed, because nsqlookupd closes it on every error (nsqio/nsq,
// nsqlookupd/lookup_protocol_v1.go).
func (p *player) exchange(name string, c *connPair, text string) error {
	var got []string
	err := c.both(func(c *nsqdconn.Conn) error {
		if text != "" {
			if err := c.Send(text); err != nil {
				return err
			}
		}
		a, err := c.ReadResponse()
		if err != nil {
			a = noResponse(err)
		}
		got = append(got, canonicalJSON([]byte(a), identifyMasked))
		return nil
	})
	if err != nil {
		return err
	}
	if err := compare(fmt.Sprintf("%s %q", name, text), got[0], got[1]); err != nil {
		return err
	}
	if strings.HasPrefix(got[0], "E_") {
		return p.expectClosed(name, c)
	}
	if words := strings.Fields(text); len(words) == 2 && words[0] == "REGISTER" && c.producer != "" {
		return p.awaitTopic(c.producer, words[1])
	}
	return nil
}

// awaitTopic waits until raftlookupd has registered a topic for a producer. It holds a topic without a channel back
// while the nsqd may be owed channels, until it has failed to call the nsqd.
func (p *player) awaitTopic(producer, topic string) error {
	return harness.Poll(harness.Timeout, func() error {
		rows, err := p.ours.DebugRows()
		if err == nil && !slices.Contains(harness.Keys(rows["topic:"+topic+":"]), producer) {
			err = fmt.Errorf("%s has not registered %s for %s", p.ours.Name, topic, producer)
		}
		return err
	})
}

// noResponse describes a read error in a form that can be compared between the twins.
func noResponse(err error) string {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "(no response in time)"
	}
	return "(closed without a response)"
}

// expectClosed compares whether the twins have closed the connection, and then discards it.
func (p *player) expectClosed(name string, c *connPair) error {
	var got []string
	err := c.both(func(c *nsqdconn.Conn) error {
		closed, err := c.WaitClosed(harness.CloseTimeout)
		got = append(got, fmt.Sprintf("closed: %v, %v", closed, err))
		return nil
	})
	if err != nil {
		return err
	}
	return errors.Join(compare("the end of "+name, got[0], got[1]), p.leave(name, c))
}

// leave closes the connection, and waits until both twins have removed it.
func (p *player) leave(name string, c *connPair) error {
	delete(p.conns, name)
	if err := c.both(func(c *nsqdconn.Conn) error { return c.Close() }); err != nil {
		return err
	}
	if c.producer == "" {
		return nil
	}
	return p.twins.both(func(l *harness.Lookupd) error {
		return harness.Poll(harness.Timeout, func() error { return l.HasForgotten(c.producer) })
	})
}

// finish closes the open connections, and empties both registries.
func (p *player) finish() error {
	var errs []error
	names := make([]string, 0, len(p.conns))
	for name := range p.conns {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		errs = append(errs, p.leave(name, p.conns[name]))
	}
	return errors.Join(append(errs, p.reset())...)
}
