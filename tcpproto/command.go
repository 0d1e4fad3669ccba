package tcpproto

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

var space = []byte(" ")

// exec executes one command line and returns the framed response. The checks, their order and the
// error strings match nsqlookupd (nsqio/nsq, nsqlookupd/lookup_protocol_v1.go).
func (c *conn) exec(line []byte) ([]byte, *protocolError) {
	command, params, _ := bytes.Cut(bytes.TrimSpace(line), space)
	switch string(command) {
	case "PING":
		c.command = pingCommand
		return c.ping(), nil
	case "IDENTIFY":
		c.command = identifyCommand
		return c.identify()
	case "REGISTER":
		c.command = registerCommand
		return c.change("REGISTER", params)
	case "UNREGISTER":
		c.command = unregisterCommand
		return c.change("UNREGISTER", params)
	}
	c.command = otherCommand
	return nil, fatal(codeInvalid, "invalid command "+string(command), nil)
}

// ping executes PING, which is allowed before IDENTIFY.
func (c *conn) ping() []byte {
	if c.session != nil {
		c.session.Ping()
		if c.debug() {
			c.srv.log.Debug("PING", "client", c.remote)
		}
	}
	return c.srv.ok
}

// change executes REGISTER or UNREGISTER.
func (c *conn) change(command string, params []byte) ([]byte, *protocolError) {
	if c.session == nil {
		return nil, fatal(codeInvalid, "client must IDENTIFY", nil)
	}
	// exec has already trimmed trailing spaces.
	if len(params) == 0 {
		return nil, fatal(codeInvalid, command+" insufficient number of params", nil)
	}
	topic, channel, perr := parseNames(command, params)
	if perr != nil {
		return nil, perr
	}
	if c.debug() {
		c.srv.log.Debug(command, "client", c.remote, "topic", topic, "channel", channel)
	}
	apply := c.session.Register
	if command == "UNREGISTER" {
		apply = c.session.Unregister
	}
	pending, err := apply(topic, channel)
	// A limit error is not fatal. A fatal error would make the nsqd reconnect, register everything
	// and hit the limit again, in a loop.
	if errors.Is(err, api.ErrLimit) {
		return nil, &protocolError{code: codeLimit, text: command + " rejected: " + err.Error()}
	}
	if err != nil {
		return nil, fatal(codeUnavailable, command+" rejected", err)
	}
	if pending {
		return nil, &protocolError{code: codePending, text: command + " is queued but not yet committed"}
	}
	return c.srv.ok, nil
}

// parseNames parses the topic and the optional channel from params. Anything after the channel is
// ignored.
func parseNames(command string, params []byte) (topic, channel string, perr *protocolError) {
	first, rest, _ := bytes.Cut(params, space)
	second, _, _ := bytes.Cut(rest, space)
	// Copy both names in one allocation, leaving out any text after the channel.
	topic, channel, _ = strings.Cut(string(params[:min(len(first)+1+len(second), len(params))]), " ")
	if !fsm.ValidName(topic) {
		return "", "", fatal(codeBadTopic, command+" topic name '"+topic+"' is not valid", nil)
	}
	if channel != "" && !fsm.ValidName(channel) {
		return "", "", fatal(codeBadChannel, command+" channel name '"+channel+"' is not valid", nil)
	}
	return topic, channel, nil
}

// debug reports whether debug logging is enabled, so that the hot path can skip building arguments.
func (c *conn) debug() bool {
	return c.srv.log.Enabled(context.Background(), slog.LevelDebug)
}
