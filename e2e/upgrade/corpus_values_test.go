package upgrade

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

// valueCorpus mirrors testdata/corpus/values.toml, which explains the fields.
type valueCorpus struct {
	Enumerated []string
	Lookupctl  []string
	Get        []string
	Superseded map[string][]string
}

// valueSet holds strings of the form "request: field=value".
type valueSet map[string]bool

// TestCorpusOfValues sends the same requests to each release and to this version, each through its
// own lookupctl. No enumerated value may disappear, because a script that selects by it would
// silently find nothing.
func TestCorpusOfValues(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	var corpus valueCorpus
	readCorpus(t, "values.toml", &corpus)
	present := corpus.collect(t, harness.Programs.Raftlookupd, harness.Programs.Lookupctl)

	for _, tag := range releases.All() {
		t.Run(tag, func(t *testing.T) {
			bin := harness.Release(t, tag)
			past := corpus.collect(t, bin, filepath.Join(filepath.Dir(bin), "lookupctl"))
			t.Logf("%d values", len(past))
			if !past["members: .members.role=leader"] {
				t.Fatalf("the requests did not work: %v", past)
			}
			for _, value := range slices.Sorted(maps.Keys(past)) {
				superseded := slices.ContainsFunc(corpus.Superseded[tag], func(pattern string) bool {
					return regexp.MustCompile(pattern).MatchString(value)
				})
				if !present[value] && !superseded {
					t.Errorf("this version does not accept %s", value)
				}
			}
		})
	}
}

// collect starts a replica and returns the enumerated values in all of its responses.
func (c valueCorpus) collect(t *testing.T, raftlookupd, lookupctl string) valueSet {
	t.Helper()
	r := harness.NewReplica(t, "r1", harness.DefaultTimeouts...)
	r.Bin = raftlookupd
	r.Start(t)
	harness.MustConnect(t, r.Lookupd, "0.0.0.0", "used c")
	harness.Eventually(t, harness.Timeout, func() error { return r.HasProducers("used", "0.0.0.0:4150") })
	for name, text := range map[string]string{
		"topics.toml": "[topics]\napplied = ['c']\n",
		"auth.toml":   corpusAuthFile + "[[entry]]\nname = 'anonymous'\nmay = ['read']\n",
	} {
		if err := os.WriteFile(filepath.Join(filepath.Dir(r.DataPath), name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	values := valueSet{}
	for _, command := range c.Lookupctl {
		out := runOld(t, lookupctl, r, append([]string{"-o", "json"}, strings.Fields(command)...))
		c.addJSON(values, command, []byte(out.stdout))
	}
	for _, path := range c.Get {
		req, err := http.NewRequest(http.MethodGet, "http://"+r.HTTP+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Accept", "application/json, */*")
		resp, err := r.Client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		a, err := harness.ReadResponse(resp)
		if err != nil {
			t.Fatal(err)
		}
		if path != "/nowhere" && strings.Contains(string(a.Body), `"NOT_FOUND"`) {
			continue // this release predates the route
		}
		values[fmt.Sprintf("%s: status=%d", path, a.Status)] = true
		c.addJSON(values, path, a.Body)
		c.addLabels(values, string(a.Body))
	}
	return values
}

// addJSON adds the enumerated fields of a response, if it is JSON.
func (c valueCorpus) addJSON(values valueSet, request string, response []byte) {
	var walk func(path, field string, value any)
	walk = func(path, field string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for name, member := range value {
				walk(path+"."+name, name, member)
			}
		case []any:
			for _, item := range value {
				walk(path, field, item)
			}
		case string:
			if value != "" && slices.Contains(c.Enumerated, field) {
				values[fmt.Sprintf("%s: %s=%s", request, path, value)] = true
			}
		}
	}
	var document any
	if json.Unmarshal(response, &document) == nil {
		walk("", "", document)
	}
}

var (
	ourSeries   = regexp.MustCompile(`(?m)^(raftlookupd_\w+)\{(.*)\} `)
	seriesLabel = regexp.MustCompile(`(\w+)="([^"]*)"`)
)

// addLabels adds the enumerated label values of raftlookupd's metrics, which include every kind of
// finding.
func (c valueCorpus) addLabels(values valueSet, metrics string) {
	for _, series := range ourSeries.FindAllStringSubmatch(metrics, -1) {
		for _, label := range seriesLabel.FindAllStringSubmatch(series[2], -1) {
			if slices.Contains(c.Enumerated, label[1]) {
				values[fmt.Sprintf("%s: %s=%s", series[1], label[1], label[2])] = true
			}
		}
	}
}
