package daemon

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/httpapi"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// httpPage is docs/reference/http.md. That page is not generated, so these tests compare it with
// the code.
type httpPage struct{ text string }

func readHTTPPage(t *testing.T) httpPage {
	t.Helper()
	raw, err := os.ReadFile("../../../docs/reference/http.md")
	if err != nil {
		t.Fatal(err)
	}
	return httpPage{string(raw)}
}

// section returns the text between a heading and the next one, or "" if the page has no such
// heading.
func (p httpPage) section(heading string) string {
	_, text, _ := strings.Cut(p.text, "\n"+heading+"\n")
	text, _, _ = strings.Cut(text, "\n#")
	return text
}

// found returns the first group of each match, sorted and without duplicates.
func found(pattern, text string) []string {
	var all []string
	for _, match := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// same reports the differences between the names on the page and the names in the code.
func same(t *testing.T, what string, page, code []string) {
	t.Helper()
	for _, name := range code {
		if !slices.Contains(page, name) {
			t.Errorf("http.md lacks the %s %q", what, name)
		}
	}
	for _, name := range page {
		if !slices.Contains(code, name) {
			t.Errorf("http.md has the %s %q, which the code does not have", what, name)
		}
	}
	if len(code) == 0 {
		t.Errorf("no %s is found in the code", what)
	}
}

// sources returns the Go code in the given directories, without tests.
func sources(t *testing.T, dirs ...string) string {
	t.Helper()
	var all strings.Builder
	for _, dir := range dirs {
		paths, err := filepath.Glob(filepath.Join("../../..", dir, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			raw, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(path, "_test.go") {
				all.Write(raw)
			}
		}
	}
	return all.String()
}

func TestHTTPPageHasTheRoutes(t *testing.T) {
	page := readHTTPPage(t)
	var routes []string
	for _, r := range httpapi.Routes() {
		name := r.Method + " " + r.Path
		routes = append(routes, name)
		if strings.HasPrefix(r.Path, "/debug/pprof") {
			continue
		}
		section := page.section("### " + name)
		for _, param := range found("`([a-z_]+)`", r.Doc) {
			if !strings.Contains(section, "`"+param+"`") {
				t.Errorf("http.md does not say what %s of %s means", param, name)
			}
		}
		if !strings.Contains(page.text, "| ["+name+"](#") || section == "" {
			t.Errorf("http.md lacks the section of %s, or its line in the first table", name)
		}
	}
	same(t, "route", found(`^(?:### |\| \[?)((?:GET|POST) /[a-z/]*)`, page.text), routes)
	same(t, "parameter", found("^\\| `([a-z_]+)` \\| (?:required|optional) \\|", page.text),
		found(`(?:\.get\(|\.Get\(|values\[)"([a-z_]+)"`, sources(t, "httpapi")))
}

// Every message code in the sources appears in the table of messages or in an example response.
func TestHTTPPageHasTheMessages(t *testing.T) {
	page := readHTTPPage(t)
	code := sources(t, "httpapi", "internal/api", "cmd/raftlookupd/daemon", "cluster", "cluster/internal/*")
	words := found(`"([A-Z]{4,}|[A-Z]+(?:_[A-Z]+)+)"`, code)
	words = slices.DeleteFunc(words, func(w string) bool {
		// These never reach an HTTP client. ISOLATED goes only to nsqds, INVALID_ARGUMENT needs a
		// longer name than the API accepts, REFUSED always gets a prefix, and HTTP is the name of a
		// port.
		return w == "ISOLATED" || w == "INVALID_ARGUMENT" || w == "REFUSED" || w == "HTTP"
	})
	listed := found("^\\| \\d+ \\| `([A-Z_]+)` \\|", page.section("## Messages"))
	same(t, "message", append(listed, found(`"message":"([A-Z]+)"`, page.text)...), words)
	named := found("`\\d+ ([A-Z_]+)`", page.text)
	same(t, "message", listed, append(named, "REQUEST_CANCELED"))
}

func TestHTTPPageHasTheReasonsOfReadyz(t *testing.T) {
	_, body, _ := strings.Cut(sources(t, "cluster"), ") isReady() (ok bool, fault, reason string) {")
	body, _, _ = strings.Cut(body, "\n}\n")
	reasons := found(`"([^"]+)"`, strings.NewReplacer("%s", "…", `""`, "").Replace(body))
	same(t, "reason", found(`^\| ((?:has|is|was|its|cannot) [^|]+) \|`, readHTTPPage(t).section("### GET /readyz")),
		reasons)
}

func TestHTTPPageHasTheFieldsOfStatus(t *testing.T) {
	documented := found("^\\| `([^`]+)` \\|", readHTTPPage(t).section("### GET /cluster/status"))
	var fields []string
	var visit func(t reflect.Type, prefix string)
	visit = func(t reflect.Type, prefix string) {
		for i := range t.NumField() {
			f := t.Field(i)
			tag, option, _ := strings.Cut(f.Tag.Get("json"), ",")
			name := prefix + tag
			if option == "omitempty" && !slices.Contains(documented, name) { // Optional fields need not be documented.
				continue
			}
			if f.Anonymous {
				visit(f.Type, prefix)
				continue
			}
			fields = append(fields, name)
			switch {
			// A member's addresses are documented with the replica's own, and a time has no fields.
			case name == "members[].addresses" || f.Type == reflect.TypeFor[time.Time]():
			case f.Type.Kind() == reflect.Struct:
				visit(f.Type, name+".")
			case f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct:
				visit(f.Type.Elem(), name+"[].")
			}
		}
	}
	visit(reflect.TypeFor[api.Status](), "")
	same(t, "field", documented, fields)
}

func TestHTTPPageHasTheLimits(t *testing.T) {
	c := httpapi.DefaultConfig()
	limits := readHTTPPage(t).section("### Requests")
	for _, row := range []string{
		fmt.Sprintf("| request line and header | %d KiB, %v to arrive |", c.MaxHeaderBytes>>10, c.ReadHeaderTimeout),
		fmt.Sprintf("| body | %d MiB, %v to arrive |", c.MaxBodyBytes>>20, c.BodyTimeout),
		fmt.Sprintf("| body of /cluster/restore | %d MiB, %v for each 64 KiB |", c.MaxSnapshotBytes>>20, c.BodyTimeout),
		fmt.Sprintf("| answer | %v for the client to read it |", c.WriteTimeout),
		fmt.Sprintf("| idle connection | %v |", c.IdleTimeout),
	} {
		if !strings.Contains(limits, row) {
			t.Errorf("http.md lacks the limit %s", row)
		}
	}
}

// A replica responds with the status codes and messages that the page lists for each route.
func TestHTTPPageListsTheErrorsOfEachRoute(t *testing.T) {
	inBubble(t, func(t *testing.T, m machine) {
		page := readHTTPPage(t)
		r := m.start(testConfig(t, "r1"))
		n, _ := r.identified(4150)
		n.ok("REGISTER greetings archive")
		for what, word := range map[string]string{
			"GET /lookup":                                          "MISSING_ARG_TOPIC",
			"GET /lookup?topic=nothing":                            "TOPIC_NOT_FOUND",
			"GET /lookup?topic=%zz":                                "INVALID_REQUEST",
			"GET /channels":                                        "MISSING_ARG_TOPIC",
			"GET /nothing":                                         "NOT_FOUND",
			"POST /lookup":                                         "METHOD_NOT_ALLOWED",
			"POST /topic/create?topic=a*b":                         "INVALID_ARG_TOPIC",
			"POST /topic/delete":                                   "MISSING_ARG_TOPIC",
			"POST /topic/tombstone?topic=a":                        "MISSING_ARG_NODE",
			"POST /producer/drain":                                 "MISSING_ARG_NODE",
			"POST /producer/drain?node=a:1&undo=2":                 "INVALID_ARG_UNDO",
			"GET /publishers?topic=a*b":                            "INVALID_ARG_TOPIC",
			"POST /channel/create?topic=a":                         "MISSING_ARG_CHANNEL",
			"POST /channel/create?topic=a&channel=*":               "INVALID_ARG_CHANNEL",
			"POST /channel/delete?topic=*&channel=a":               "INVALID_ARG_TOPIC",
			"POST /channel/delete?topic=greetings&channel=nothing": "CHANNEL_NOT_FOUND",
			"GET /cluster/fingerprint?index=x":                     "INVALID_ARG_INDEX",
			"GET /cluster/fingerprint?index=999999999":             "INDEX_NOT_REACHED",
			"GET /cluster/history?kind=x":                          "INVALID_ARG_KIND",
			"GET /cluster/history?limit=0":                         "INVALID_ARG_LIMIT",
			"POST /cluster/join":                                   "MISSING_ARG_ADDRESS",
			"POST /cluster/join?address=127.0.0.1:1":               "JOIN_REFUSED",
			"POST /cluster/leave":                                  "LEAVE_REFUSED",
			"POST /cluster/leave?force=perhaps":                    "INVALID_ARG_FORCE",
			"POST /cluster/remove":                                 "MISSING_ARG_NAME",
			"POST /cluster/remove?name=r9":                         "NO_SUCH_REPLICA",
			"POST /cluster/remove?name=r1":                         "REMOVE_REFUSED",
			"POST /cluster/transfer":                               "TRANSFER_REFUSED",
			"POST /cluster/transfer?name=r9":                       "NO_SUCH_REPLICA",
			"POST /cluster/keyring":                                "MISSING_ARG_ACTION",
			"POST /cluster/keyring?action=use&key=x":               "KEYRING_REFUSED",
			"POST /cluster/restore":                                "BAD_SNAPSHOT",
			"POST /cluster/restore?force=2":                        "INVALID_ARG_FORCE",
		} {
			method, path, _ := strings.Cut(what, " ")
			code, body := r.request(method, path, "")
			route, _, _ := strings.Cut(what, "?")
			if !strings.Contains(body, `"message":"`+word+`"`) {
				t.Errorf("%s: %d %s, want %s", what, code, body, word)
			} else if listed := fmt.Sprintf("`%d %s`",
				code, word); !strings.Contains(page.section("### "+route)+page.section("## Errors"), listed) {
				t.Errorf("%s answers %s, which http.md does not say", route, listed)
			}
			if row := fmt.Sprintf("| %d | `%s` |", code, word); !strings.Contains(page.section("## Messages"), row) {
				t.Errorf("http.md has no message %s", row)
			}
		}
	})
}

func TestHTTPPageExamplesMatchResponses(t *testing.T) {
	page := readHTTPPage(t)
	r := start(t, testConfig(t, "r1"))
	n, _ := r.identified(4150)
	n.ok("REGISTER greetings archive")
	answers := map[string]string{}
	for _, path := range []string{"/info", "/lookup", "/topics", "/channels", "/nodes",
		"/publishers", "/cluster/fingerprint", "/cluster/nsqds", "/cluster/history", "/debug"} {
		_, answers["GET "+path] = r.get(path + "?topic=greetings")
	}
	_, snapshot := r.get("/cluster/snapshot")
	_, answers["POST /cluster/restore"] = r.send("/cluster/restore", snapshot)
	for route, answer := range answers {
		example := found("^    ({.*})$", page.section("### "+route))
		if len(example) != 1 {
			t.Errorf("%s has the examples %q in http.md, want one", route, example)
			continue
		}
		has, shown := shape(t, answer), shape(t, example[0])
		if route == "GET /debug" { // The example shows only one of several registrations.
			maps.DeleteFunc(has, func(name string, _ bool) bool { return !shown[name] })
		}
		if !maps.Equal(has, shown) {
			t.Errorf("%s answers %s, which is not like the example in http.md", route, answer)
		}
	}
}

// shape returns the path and the type of each value in a JSON document.
func shape(t *testing.T, text string) map[string]bool {
	t.Helper()
	var value any
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	paths := map[string]bool{}
	var visit func(v any, path string)
	visit = func(v any, path string) {
		switch v := v.(type) {
		case map[string]any:
			for key, member := range v {
				visit(member, path+"."+key)
			}
		case []any:
			for _, member := range v {
				visit(member, path+"[]")
			}
		default:
			paths[fmt.Sprintf("%s: %T", path, v)] = true
		}
	}
	visit(value, "")
	return paths
}
