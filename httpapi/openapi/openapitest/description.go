// Package openapitest lets tests compare the HTTP API with its OpenAPI description. The package
// uses kin-openapi, a dependency that is linked only into tests.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package openapitest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
)

// Description is a valid OpenAPI description, together with its extensions.
type Description struct {
	*openapi3.T
	// Operations is sorted by path and method.
	Operations []Operation
	// Statuses maps each error code to its HTTP status.
	Statuses map[string]int
}

// Operation is one method of one path.
type Operation struct {
	*openapi3.Operation
	Method string
	Path   string
}

// String returns the method and the path.
func (o Operation) String() string { return o.Method + " " + o.Path }

// Load parses and validates a description, including its examples.
func Load(document []byte) (*Description, error) {
	t, err := openapi3.NewLoader().LoadFromData(document)
	if err != nil {
		return nil, fmt.Errorf("load description: %w", err)
	}
	if err := t.Validate(context.Background()); err != nil {
		return nil, fmt.Errorf("validate description: %w", err)
	}
	var extensions struct {
		Codes map[string]struct{ Status int } `json:"x-error-codes"`
	}
	if err := json.Unmarshal(document, &extensions); err != nil {
		return nil, fmt.Errorf("decode error codes: %w", err)
	}
	d := &Description{T: t, Statuses: map[string]int{}}
	for code, entry := range extensions.Codes {
		d.Statuses[code] = entry.Status
	}
	for path, item := range t.Paths.Map() {
		for method, operation := range item.Operations() {
			d.Operations = append(d.Operations, Operation{Operation: operation, Method: method, Path: path})
		}
	}
	slices.SortFunc(d.Operations, func(a, b Operation) int {
		return strings.Compare(a.Path+" "+a.Method, b.Path+" "+b.Method)
	})
	return d, nil
}

// Find returns the operation with the given method and path.
func (d *Description) Find(method, path string) (Operation, bool) {
	i := slices.IndexFunc(d.Operations, func(o Operation) bool { return o.Method == method && o.Path == path })
	if i < 0 {
		return Operation{}, false
	}
	return d.Operations[i], true
}

var codeList = regexp.MustCompile(`^[A-Z_]+(, [A-Z_]+)*$`)

// Codes returns the error codes of a response, or nil if its description is not a list of codes.
func Codes(r *openapi3.Response) []string {
	if !codeList.MatchString(*r.Description) {
		return nil
	}
	return strings.Split(*r.Description, ", ")
}

// Fields returns the properties of an object and the names of the required ones, including
// properties inherited through allOf.
func Fields(s *openapi3.Schema) (properties openapi3.Schemas, required []string) {
	properties = openapi3.Schemas{}
	maps.Copy(properties, s.Properties)
	required = slices.Clone(s.Required)
	for _, part := range s.AllOf {
		inherited, alsoRequired := Fields(part.Value)
		maps.Copy(properties, inherited)
		required = append(required, alsoRequired...)
	}
	return properties, required
}
