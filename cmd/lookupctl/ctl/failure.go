package ctl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// refusal is an answer whose status is not 200.
type refusal struct {
	base, path string
	status     int
	code       string // message of the answer, such as NO_LEADER
	reason     string // reason of the answer, a sentence for operators; often ""
	dropped    bool   // the replica holds no change that it could still make
}

func (r *refusal) Error() string {
	return fmt.Sprintf("%s answers %s: %s", r.base, r.summary(), cmp.Or(r.reason, r.advice())+r.pending())
}

// summary returns the message of the answer, or its status if it has none.
func (r *refusal) summary() string {
	return cmp.Or(r.code, strings.TrimSpace(fmt.Sprintf("%d %s", r.status, http.StatusText(r.status))))
}

// adviceFor has what to do about a refusal that has no reason, by its message.
var adviceFor = map[string]string{
	"NO_LEADER":           "no leader is known; see which replicas answer with 'lookupctl members'",
	"NOT_COMMITTED":       "it was not committed in time",
	"NOT_READY":           "it is not ready, see why with 'lookupctl status'; try again, or give another replica with --addr",
	"CLOSED":              "it is stopping; give another replica with --addr",
	"OVERLOADED":          "too many changes wait to be committed; try again in a moment",
	"DISK_FULL":           "make room there, and it recovers by itself; or give another replica with --addr",
	"INVALID_ARG_TOPIC":   "a name has 1 to 64 of the characters . _ - a-z A-Z 0-9, and may end in #ephemeral",
	"INVALID_ARG_CHANNEL": "a name has 1 to 64 of the characters . _ - a-z A-Z 0-9, and may end in #ephemeral",
	"UNAUTHORIZED":        "give a token with --token-file, or a client certificate with --cert and --key",
	"TLS_REQUIRED":        "it requires TLS; give its address as https://… and its CA with --cacert",
	"TOPIC_NOT_FOUND":     "see the topics with 'lookupctl topics'",
	"NODE_NOT_FOUND":      "see the nsqds with 'lookupctl nodes'",
	"CHANNEL_NOT_FOUND":   "see its channels with 'lookupctl channels TOPIC'",
}

// advice returns what to do about a refusal that has no reason.
func (r *refusal) advice() string {
	switch {
	case adviceFor[r.code] != "":
		return adviceFor[r.code]
	case r.status == http.StatusNotFound || r.status == http.StatusMethodNotAllowed:
		return fmt.Sprintf("it has no %s; is it a raftlookupd, and not older than this lookupctl?", r.path)
	case r.status < http.StatusBadRequest:
		return "it redirects; give the replica's own address with --addr"
	}
	return "is it the HTTP address of a raftlookupd? Its log may say more"
}

// commandToCheck has the command that shows whether a change of the registry was made, by the path of the change.
var commandToCheck = map[string]string{
	"/topic/create":    "topics",
	"/topic/delete":    "topics",
	"/topic/tombstone": "nodes",
	drainPath:          "nodes",
	"/channel/create":  "channels TOPIC",
	"/channel/delete":  "channels TOPIC",
	applyPath:          "topics",
}

// mayStillBeMade returns what to do about a change that may still be made.
func mayStillBeMade(path string) string {
	return "the change may still be made: check with 'lookupctl " + cmp.Or(commandToCheck[path], "status") +
		"' before you try again"
}

// pending returns the part of an error that says that a refused change may still be made. It returns "" for a
// change that was certainly not made. A replica keeps a change of the registry and sends it to the next leader;
// it does not keep a change of the cluster.
func (r *refusal) pending() string {
	if !r.dropped && (r.code == "NOT_COMMITTED" || r.code == "NO_LEADER" && commandToCheck[r.path] != "") {
		return "; " + mayStillBeMade(r.path)
	}
	return ""
}

// refusalOf reads the body of an answer whose status is not 200.
func refusalOf(base, path string, resp *http.Response) error {
	var fields struct {
		Message string `json:"message"`
		Reason  string `json:"reason"`
		Text    string `json:"status_txt"` // of nsqlookupd before 1.0
	}
	// Without a body that can be read, the status says enough.
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxErrorAnswer)).Decode(&fields)
	return &refusal{
		base:   base,
		path:   path,
		status: resp.StatusCode,
		code:   cmp.Or(fields.Message, fields.Text),
		reason: fields.Reason,
	}
}

// noAnswer means that replicas gave no complete answer.
type noAnswer struct {
	why  []string // of each replica, after its URL
	sent bool     // one of them may have received the request
	next string   // what the operator should do, if it is not to look at the address
}

func (n *noAnswer) Error() string {
	return "no answer: " + n.list() + "; " +
		cmp.Or(n.next, "is raftlookupd running there? Give another address with --addr")
}

func (n *noAnswer) list() string { return strings.Join(n.why, "; ") }

// noAnswerOf returns the noAnswer for an error of a request. ctx is the context of that request.
func noAnswerOf(ctx context.Context, base string, err error) error {
	var dial *net.OpError
	sent := !errors.As(err, &dial) || dial.Op != "dial"
	var inner *url.Error
	if errors.As(err, &inner) {
		err = inner.Err
	}
	switch {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		err = errors.New("hangs up before its answer is complete")
	}
	return &noAnswer{why: []string{base + ": " + err.Error() + adviceOnTLS(err)}, sent: sent}
}

// unexpected returns the error for an answer with status 200 that no replica gives.
func unexpected(base, path, got string) error {
	return fmt.Errorf("%s answers %s to %s; is it the HTTP address of a raftlookupd?", base, got, path)
}

// excerpt quotes the first bytes of an answer.
func excerpt(body []byte) string {
	const most = 40
	if len(body) == 0 {
		return "nothing"
	}
	if len(body) > most {
		return fmt.Sprintf("%q…", body[:most])
	}
	return fmt.Sprintf("%q", body)
}

// brief returns an error of the replica at base without its URL and without advice.
func brief(base string, err error) string {
	var none *noAnswer
	var r *refusal
	switch {
	case errors.As(err, &none):
		return strings.TrimPrefix(none.list(), base+": ")
	case errors.As(err, &r):
		return r.summary()
	}
	return err.Error()
}

// explainWait limits the time to ask a replica for the reason of a refusal.
const explainWait = 2 * time.Second

// explain adds the reason to a refusal that says NO_LEADER or NOT_READY without one. It takes the reason from
// the status of that replica. It leaves other errors alone.
func (c *client) explain(ctx context.Context, err error) {
	var r *refusal
	if !errors.As(err, &r) || r.reason != "" || r.path == statusPath || r.code != "NO_LEADER" && r.code != "NOT_READY" {
		return
	}
	s, err := c.forReplicas(min(explainWait, c.timeout), r.base).status(ctx)
	if err != nil {
		return
	}
	if r.reason = notInCluster(s); r.reason != "" {
		r.dropped = s.Registry.Pending == 0
	} else {
		r.reason = whyNot(s)
	}
}
