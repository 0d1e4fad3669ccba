package conformance

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// maxBody limits the size of a response, in bytes. The largest response is that of /debug.
const maxBody = 256 << 20

// response is an HTTP response whose body has been read.
type response struct {
	status int
	header http.Header
	body   []byte
}

func (a response) decode(into any) error { return json.Unmarshal(a.body, into) }

// String returns the status and the body.
func (a response) String() string { return strings.TrimSpace(fmt.Sprintf("%d %s", a.status, a.body)) }

func (r *run) request(method, target string) (response, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, r.HTTP+target, nil)
	if err != nil {
		return response{}, err
	}
	maps.Copy(req.Header, r.header)
	req.Header.Set(api.CopyHeader, "true") // A replica would call the imitated nsqds to create a declared channel.
	resp, err := r.Client.Do(req)
	if err != nil {
		return response{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBody))
	return response{resp.StatusCode, resp.Header, body}, err
}

// checkRequest returns a step that sends a request and passes the response to check. A GET is retried
// until the callback accepts the response.
func checkRequest(method, target string, check func(r *run, at string, a response) error) step {
	return func(r *run) error {
		target := r.expand(target)
		if u, err := url.Parse(target); err == nil {
			r.note(u.Query().Get("topic"))
		}
		limit := r.patience
		if method != http.MethodGet {
			limit = 0
		}
		return r.retryFor(limit, func() error {
			a, err := r.request(method, target)
			if err != nil {
				return err
			}
			return check(r, method+" "+target, a)
		})
	}
}

// ask returns a step that sends a request and expects the given status and body.
func ask(method, target string, status int, body string) step {
	return checkRequest(method, target, func(r *run, at string, a response) error {
		return compare(at, response{status: status, body: []byte(r.expand(body))}.String(), a.String())
	})
}

func get(target string, status int, body string) step {
	return ask(http.MethodGet, target, status, body)
}

func post(target string, status int, body string) step {
	return ask(http.MethodPost, target, status, body)
}

// does returns a step that sends a POST and expects it to succeed.
func does(target string) step { return post(target, http.StatusOK, "") }

// message returns the response body for an error code.
func message(code string) string { return fmt.Sprintf(`{"message":%q}`, code) }

// header returns a step that expects a response header to have the given value.
func header(method, target, name, want string) step {
	return checkRequest(method, target, func(_ *run, at string, a response) error {
		return compare(at, name+": "+want, name+": "+a.header.Get(name))
	})
}

// accept returns a step that sets the Accept header of subsequent requests.
func accept(kind string) step {
	return func(r *run) error {
		r.header = http.Header{"Accept": {kind}}
		return nil
	}
}

// object returns a step that expects the response to be a JSON object with the given fields.
func object(target string, fields ...string) step {
	return checkRequest(http.MethodGet, target, func(_ *run, at string, a response) error {
		if a.status != http.StatusOK {
			return compare(at, "200", a.String())
		}
		return hasFields(at, string(a.body), fields...)
	})
}

// hasFields returns an error unless text is a JSON object in which all of the fields are present
// and not null.
func hasFields(at, text string, fields ...string) error {
	var got map[string]json.RawMessage
	if err := json.Unmarshal([]byte(text), &got); err != nil || got == nil {
		return compare(at, "a JSON object", text)
	}
	for _, name := range fields {
		if value := string(got[name]); value == "" || value == "null" {
			return compare(at, "an object with "+strings.Join(fields, ", "), "no "+name+" in "+text)
		}
	}
	return nil
}

// listing combines the response fields of /topics, /channels, /lookup and /nodes.
type listing struct {
	Topics    []string   `json:"topics"`
	Channels  []string   `json:"channels"`
	Producers []producer `json:"producers"`
}

type producer struct {
	BroadcastAddress string   `json:"broadcast_address"`
	TCPPort          int      `json:"tcp_port"`
	TopologyZone     string   `json:"topology_zone"`
	TopologyRegion   string   `json:"topology_region"`
	Topics           []string `json:"topics"`
	Tombstones       []bool   `json:"tombstones"`
}

// shows returns a step that expects a listing to contain exactly the given values, in any order.
// pickValues extracts the values from the listing.
func shows(target string, pickValues func(*run, listing) []string, want ...string) step {
	return checkRequest(http.MethodGet, target, func(r *run, at string, a response) error {
		var l listing
		if a.status != http.StatusOK || a.decode(&l) != nil {
			return compare(at, "200 and a listing", a.String())
		}
		return compare(at, r.expand(set(want)), set(pickValues(r, l)))
	})
}

func set(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(slices.Sorted(slices.Values(names)), ", ")
}

// topics returns a step that expects /topics to list exactly the given topics. Only the check's own
// topics are compared.
func topics(want ...string) step {
	return shows("/topics", func(r *run, l listing) []string {
		return slices.DeleteFunc(l.Topics, func(topic string) bool {
			name, _ := strings.CutSuffix(topic, ephemeral)
			return name != r.name && !strings.HasPrefix(name, r.name+".")
		})
	}, want...)
}

// channels returns a step that expects a topic to have exactly the given channels.
func channels(topic string, want ...string) step {
	return shows("/channels?topic="+topic, func(_ *run, l listing) []string { return l.Channels }, want...)
}

// producers returns a step that expects /lookup to list exactly the given nsqds for a topic.
func producers(topic string, want ...string) step {
	return shows("/lookup?topic="+topic, func(r *run, l listing) []string { return r.names(l.Producers) }, want...)
}

// nodes returns a step that expects /nodes to list exactly the given nsqds. Only the check's own
// nsqds are compared.
func nodes(want ...string) step {
	return shows("/nodes", func(r *run, l listing) []string { return r.names(r.own(l.Producers)) }, want...)
}

// tombstones returns a step that expects exactly the given topics to be tombstoned on the check's
// nsqds.
func tombstones(want ...string) step {
	return shows("/nodes", func(r *run, l listing) (marked []string) {
		for _, p := range r.own(l.Producers) {
			for i, topic := range p.Topics {
				if i < len(p.Tombstones) && p.Tombstones[i] {
					marked = append(marked, topic)
				}
			}
		}
		return marked
	}, want...)
}

// debugRows returns a step that expects the check's nsqds to appear under exactly the given keys of
// /debug.
func debugRows(want ...string) step {
	return checkRequest(http.MethodGet, "/debug", func(r *run, at string, a response) error {
		var rows map[string][]producer
		if a.status != http.StatusOK || a.decode(&rows) != nil {
			return compare(at, "200 and an object of lists", a.String())
		}
		var keys []string
		for key, of := range rows {
			if len(r.own(of)) > 0 {
				keys = append(keys, key)
			}
		}
		return compare(at, r.expand(set(want)), set(keys))
	})
}

// own returns the producers that are the check's own fake nsqds.
func (r *run) own(all []producer) []producer {
	return slices.DeleteFunc(all, func(p producer) bool { return !strings.HasSuffix(p.BroadcastAddress, r.host("")) })
}

// names returns the short names that the steps use for producers.
func (r *run) names(producers []producer) (names []string) {
	for _, p := range producers {
		names = append(names, strings.TrimSuffix(p.BroadcastAddress, r.host("")))
	}
	return names
}

// statusOf returns a step that expects the given status and ignores the body.
func statusOf(target string, want int) step {
	return checkRequest(http.MethodGet, target, func(_ *run, at string, a response) error {
		return compare(at, fmt.Sprint(want), fmt.Sprint(a.status))
	})
}
