package contract

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/raftlookupd/raftlookupd/httpapi/openapi/openapitest"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// sampleValues holds a valid value for each required parameter.
var sampleValues = map[string]string{
	"topic":   "orders",
	"channel": "archive",
	"node":    "web1:4151",
	"id":      "first",
	"address": "nowhere",
	"action":  "rotate",
}

// sampleQuery returns the operation's required parameters.
func sampleQuery(o openapitest.Operation) url.Values {
	query := url.Values{}
	for _, p := range o.Parameters {
		if p.Value.Required {
			query.Set(p.Value.Name, sampleValues[p.Value.Name])
		}
	}
	return query
}

func lineOf(o openapitest.Operation, query url.Values) string {
	return o.String() + "?" + query.Encode()
}

// operations returns the operations that can run in virtual time.
func (c client) operations() []openapitest.Operation {
	return slices.DeleteFunc(slices.Clone(c.description.Operations), func(o openapitest.Operation) bool {
		return slices.Contains(unreachable, o.String())
	})
}

// sendAll sends a valid request for every operation except the profiles, and every read at each
// consistency level. It accepts any response that matches the description.
func (c client) sendAll(r *simulation.Replica, snapshot []byte) {
	for _, o := range c.operations() {
		if slices.Contains(o.Tags, "profiles") {
			continue
		}
		query := sampleQuery(o)
		var body string
		switch {
		case o.Path == "/cluster/remove":
			query.Set("name", "r3")
		case o.Path == "/topic/record-pause":
			query.Set("node", sampleValues["node"])
		case o.Path == "/topics/apply":
			body = `{"action":"create","topic":"payments"}`
		case o.RequestBody != nil:
			body = string(snapshot)
			query.Set("force", "true")
		}
		c.send(r, withBody(lineOf(o, query), body))
		if o.Parameters.GetByInAndName(openapi3.ParameterInQuery, "consistency") != nil {
			for _, level := range []string{"local", "leader", "linearizable"} {
				query.Set("consistency", level)
				c.send(r, request{line: lineOf(o, query)})
			}
		}
	}
}

// lenient lists the typed parameters whose invalid values are not errors.
var lenient = []string{
	"GET /topics channels",
	"GET /cluster/overview idle",
	"GET /cluster/overview topics_from",
	"GET /cluster/overview nsqds_from",
}

// parameters checks the parameters of each operation against the server: it rejects a request that
// lacks a required one or has a value of the wrong type, and ignores those of other operations.
func parameters(c client) {
	r := c.startWithNsqd(1)[0]
	names := map[string]bool{}
	for _, o := range c.operations() {
		for _, p := range o.Parameters {
			if p.Value.In == openapi3.ParameterInQuery {
				names[p.Value.Name] = true
			}
		}
	}
	for _, o := range c.operations() {
		if slices.Contains(o.Tags, "profiles") {
			continue
		}
		foreign := sampleQuery(o)
		for name := range names {
			query := sampleQuery(o)
			p := o.Parameters.GetByInAndName(openapi3.ParameterInQuery, name)
			switch {
			case p == nil:
				foreign.Set(name, "!")
			case p.Required:
				query.Del(name)
				c.expect(r, lineOf(o, query), "MISSING_ARG_"+strings.ToUpper(name))
			case p.Schema.Value.VisitJSON("!") != nil && !slices.Contains(lenient, fmt.Sprint(o, " ", name)):
				if o.Parameters.GetByInAndName(openapi3.ParameterInQuery, "view") != nil {
					query.Set("view", "topics") // The parameters of views are ignored without one.
				}
				query.Set(name, "!")
				c.expect(r, lineOf(o, query), "400")
			}
		}
		plain := c.send(r, request{line: lineOf(o, sampleQuery(o))})
		got := c.send(r, request{line: lineOf(o, foreign)})
		if got.Status == http.StatusBadRequest && got.ErrorCode() != plain.ErrorCode() {
			c.Errorf("%s reads a parameter that is not described: %s", o, got.Body)
		}
	}
}
