package httpapi

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi/openapi"
	"github.com/raftlookupd/raftlookupd/httpapi/openapi/openapitest"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/lib/bytesize"
)

// These tests compare openapi/openapi.yaml with the code, in both directions. simulation/contract
// compares it with the responses of running clusters.

var loadDescription = sync.OnceValues(func() (*openapitest.Description, error) {
	return openapitest.Load(openapi.JSON())
})

func description(t *testing.T) *openapitest.Description {
	t.Helper()
	d, err := loadDescription()
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// compareNames reports the names that are only in the description or only in the code.
func compareNames(t *testing.T, what string, described, implemented []string) {
	t.Helper()
	for _, name := range implemented {
		if !slices.Contains(described, name) {
			t.Errorf("openapi.yaml lacks the %s %q", what, name)
		}
	}
	for _, name := range described {
		if !slices.Contains(implemented, name) {
			t.Errorf("openapi.yaml has the %s %q, which the code lacks", what, name)
		}
	}
}

// sources returns the Go code in the directories that match the patterns, without tests.
func sources(t *testing.T, patterns ...string) string {
	t.Helper()
	var all strings.Builder
	for _, pattern := range patterns {
		paths, err := filepath.Glob(filepath.Join("..", pattern, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") || strings.HasSuffix(filepath.Dir(path), "test") {
				continue
			}
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			all.Write(text)
		}
	}
	return all.String()
}

// submatches returns the first group of each match, sorted and without duplicates.
func submatches(pattern, text string) []string {
	var all []string
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func TestDescriptionHasEveryRoute(t *testing.T) {
	var described, implemented []string
	for _, o := range description(t).Operations {
		isOpen := o.Security != nil && len(*o.Security) == 0
		described = append(described, fmt.Sprint(o, " permission=", o.Extensions["x-permission"], " open=", isOpen))
	}
	for _, r := range Routes() {
		methods := []string{r.Method}
		if monitored[r.Path] {
			methods = append(methods, http.MethodHead, http.MethodOptions)
		}
		for _, method := range methods {
			implemented = append(implemented,
				fmt.Sprint(method, " ", r.Path, " permission=", r.Kind, " open=", openToAll[r.Path]))
		}
	}
	compareNames(t, "route", described, implemented)
}

func TestDescriptionHasEveryParameter(t *testing.T) {
	d := description(t)
	described := []string{d.Components.SecuritySchemes["accessToken"].Value.Name}
	for _, o := range d.Operations {
		for _, p := range o.Parameters {
			// net/http/pprof reads the parameters of the profiles.
			if p.Value.In == openapi3.ParameterInQuery && !strings.HasPrefix(o.Path, "/debug/pprof") {
				described = append(described, p.Value.Name)
			}
		}
	}
	code := sources(t, "httpapi", "httpapi/*", "httpapi/*/*")
	compareNames(t, "parameter", described, submatches(`(?:\.get\(|\.Get\(|\.Has\(|values\[)"([a-z_]+)"`, code))
}

func TestDescriptionHasEveryErrorCode(t *testing.T) {
	d := description(t)
	codes := slices.Sorted(maps.Keys(d.Statuses))

	// An uppercase string in the code is an error code, or the message of a successful response.
	described := slices.Clone(codes)
	for _, schema := range d.Components.Schemas {
		if message := schema.Value.Properties["message"]; message != nil {
			described = append(described, enumOf(message.Value)...)
		}
	}
	code := sources(t, "httpapi", "internal/api", "cluster", "cluster/internal/*")
	implemented := slices.DeleteFunc(submatches(`"([A-Z]{4,}|[A-Z]+(?:_[A-Z]+)+)"`, code), func(word string) bool {
		// These never reach an HTTP client. ISOLATED goes only to nsqds, INVALID_ARGUMENT needs a
		// longer name than the API accepts, REFUSED always gets a prefix, HTTP names a port, and ADDRESS is a
		// placeholder in a command.
		return slices.Contains([]string{"ISOLATED", "INVALID_ARGUMENT", "REFUSED", "HTTP", "ADDRESS"}, word)
	})
	compareNames(t, "code", described, implemented)

	unused := maps.Clone(d.Statuses)
	delete(unused, "REQUEST_CANCELED") // No client is left to receive it.
	for _, o := range d.Operations {
		for status, response := range o.Responses.Map() {
			for _, code := range openapitest.Codes(response.Value) {
				delete(unused, code)
				if want, ok := d.Statuses[code]; !ok || (status != "default" && status != strconv.Itoa(want)) {
					t.Errorf("%s lists %s under %s, but its status in x-error-codes is %d", o, code, status, want)
				}
			}
		}
	}
	for code := range unused {
		t.Errorf("no operation lists the error %s", code)
	}
}

func enumOf(s *openapi3.Schema) []string {
	var values []string
	for _, value := range s.Enum {
		values = append(values, fmt.Sprint(value))
	}
	return values
}

// responseTypes holds the Go type of each JSON response that has one. The other responses have only
// required fields, so any actual response shows whether their schemas are exact.
var responseTypes = map[string]reflect.Type{
	"Info":          reflect.TypeFor[Info](),
	"Lookup":        reflect.TypeFor[fsm.LookupResult](),
	"Topics":        reflect.TypeFor[listedTopics](),
	"Nodes":         reflect.TypeFor[fsm.NodeList](),
	"Publisher":     reflect.TypeFor[fsm.Publisher](),
	"TargetGroups":  reflect.TypeFor[[]target](),
	"Status":        reflect.TypeFor[api.Status](),
	"History":       reflect.TypeFor[api.History](),
	"Nsqds":         reflect.TypeFor[api.Nsqds](),
	"Queues":        reflect.TypeFor[api.Queues](),
	"Overview":      reflect.TypeFor[overview](),
	"LeaveResult":   reflect.TypeFor[api.Left](),
	"Keyring":       reflect.TypeFor[api.Keyring](),
	"ChannelStates": reflect.TypeFor[api.ChannelStates](),
	"Undeleted":     reflect.TypeFor[api.Undeleted](),
	"RestoreReport": reflect.TypeFor[restoreResult](),
	"Registrations": reflect.TypeFor[map[string][]debugRow](),
}

func TestDescriptionHasEveryField(t *testing.T) {
	d := description(t)
	for name, typ := range responseTypes {
		if err := openapitest.CheckType(d.Components.Schemas[name].Value, typ); err != nil {
			t.Errorf("the schema %s differs from %s:\n%v", name, typ, err)
		}
	}
	for _, o := range d.Operations {
		content := o.Responses.Status(http.StatusOK).Value.Content["application/json"]
		if content == nil {
			continue
		}
		properties, required := openapitest.Fields(content.Schema.Value)
		if len(required) < len(properties) && responseTypes[filepath.Base(content.Schema.Ref)] == nil {
			t.Errorf("%s has optional fields, so responseTypes needs its Go type", o)
		}
		if content.Example != nil {
			example, _ := json.Marshal(content.Example)
			if err := openapitest.CheckJSON(content.Schema.Value, example); err != nil {
				t.Errorf("example of %s: %v", o, err)
			}
		}
	}
}

func TestDescriptionHasEveryEnumeratedValue(t *testing.T) {
	d := description(t)
	kind := d.Components.Schemas["RecordKind"].Value
	compareNames(t, "kind of change", enumOf(kind), history.Kinds())
	for _, name := range history.Kinds() {
		if !strings.Contains(kind.Description, "`"+name+"`") {
			t.Errorf("the description of RecordKind does not explain %s", name)
		}
	}
	compareNames(t, "role", enumOf(d.Components.Schemas["Role"].Value),
		submatches(`\bRole += "(\w+)"`, sources(t, "internal/api")))

	_, body, _ := strings.Cut(sources(t, "cluster/internal/report"), ") IsReady() (")
	body, _, _ = strings.Cut(body, "\n}\n")
	reasons := submatches(`"([^"]+)"`, strings.NewReplacer("%s", "…", `""`, "").Replace(body))
	readyz, _ := d.Find(http.MethodGet, "/readyz")
	compareNames(t, "reason for /readyz to fail",
		submatches(`(?m)^\| ((?:has|is|was|its|cannot) [^|]+) \|`, readyz.Description),
		append(reasons, api.AwaitsPromotion))
}

// The limits in the reference come from its template, not from the description.
func TestReferenceHasTheLimits(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/http.md")
	if err != nil {
		t.Fatal(err)
	}
	c := defaultConfig()
	for _, row := range []string{
		fmt.Sprintf("| request line and header | %d KiB, %v to arrive |", c.MaxHeaderBytes>>10, c.ReadHeaderTimeout),
		fmt.Sprintf("| body | %s, %v to arrive |", bytesize.Format(c.MaxBodyBytes), c.BodyTimeout),
		fmt.Sprintf("| body of /topics/apply | %s, %v for each 64 KiB |",
			bytesize.Format(maxApplyBytes), c.BodyTimeout),
		fmt.Sprintf("| body of /cluster/restore | %s, %v for each", bytesize.Format(c.MaxSnapshotBytes), c.BodyTimeout),
		fmt.Sprintf("| response | %v for the client to read it |", c.WriteTimeout),
		fmt.Sprintf("| idle connection | %v |", c.IdleTimeout),
	} {
		if !strings.Contains(string(page), row) {
			t.Errorf("http.md lacks the limit %s", row)
		}
	}
}
