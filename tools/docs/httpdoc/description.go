package httpdoc

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Description is the part of an OpenAPI description that the documentation needs. The type keeps the
// order of routes and fields, which OpenAPI libraries discard. The tests of httpapi check that the
// file is valid, so this package assumes that every reference resolves.
type Description struct {
	Info       struct{ Description string }
	Tags       []tag
	Paths      ordered[ordered[*operation]]
	ErrorCodes ordered[errorCode] `yaml:"x-error-codes"`
	Components struct {
		SecuritySchemes ordered[parameter] `yaml:"securitySchemes"`
		Parameters      map[string]*parameter
		Headers         map[string]*parameter
		Responses       map[string]*response
		Schemas         map[string]*schema
	}

	// operations lists the operations in the order in which the file describes them.
	operations []*operation
}

// ordered is a YAML mapping in the order of the file.
type ordered[T any] []entry[T]

type entry[T any] struct {
	Key   string
	Value T
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (o *ordered[T]) UnmarshalYAML(n *yaml.Node) error {
	for pair := range slices.Chunk(n.Content, 2) {
		e := entry[T]{Key: pair[0].Value}
		if err := pair[len(pair)-1].Decode(&e.Value); err != nil {
			return err
		}
		*o = append(*o, e)
	}
	return nil
}

// get returns the value of a key, or the zero value.
func (o ordered[T]) get(key string) (value T) {
	if i := slices.IndexFunc(o, func(e entry[T]) bool { return e.Key == key }); i >= 0 {
		return o[i].Value
	}
	return value
}

type tag struct {
	Name          string
	Description   string
	Heading       string `yaml:"x-displayName"`
	SummariesOnly bool   `yaml:"x-summaries-only"`
}

type errorCode struct {
	Status      int
	Description string
}

type operation struct {
	Tags        []string
	Summary     string
	Description string
	Permission  string `yaml:"x-permission"`
	Security    []yaml.Node
	Parameters  []*parameter
	RequestBody response `yaml:"requestBody"`
	Responses   ordered[*response]

	method string
	path   string
}

// Name returns the method and the path.
func (o *operation) Name() string { return o.method + " " + o.path }

// RequiredPermission returns "none" for a route that is open to all, which OpenAPI expresses with an
// empty list of security requirements.
func (o *operation) RequiredPermission() string {
	if o.Security != nil && len(o.Security) == 0 {
		return "none"
	}
	return o.Permission
}

func (o *operation) success() *response { return o.Responses.get("200") }

// parameter is a parameter or a response header.
type parameter struct {
	Ref         string `yaml:"$ref"`
	Name        string
	In          string
	Description string
	Required    bool
	Schema      *schema
}

// response is a response or a request body.
type response struct {
	Ref         string `yaml:"$ref"`
	Description string
	Headers     ordered[*parameter]
	Content     ordered[content]
	Events      ordered[*schema] `yaml:"x-events"`
}

type content struct {
	Schema  *schema
	Example yaml.Node
}

// jsonSchema returns the schema of the JSON body, or nil.
func (r *response) jsonSchema() *schema { return r.Content.get("application/json").Schema }

var codeList = regexp.MustCompile(`^[A-Z_]+(, [A-Z_]+)*$`)

// codes returns the error codes of a response.
func (r *response) codes() []string {
	if !codeList.MatchString(r.Description) {
		return nil
	}
	return strings.Split(r.Description, ", ")
}

type schema struct {
	Ref         string `yaml:"$ref"`
	Type        string
	Format      string
	Description string
	Enum        []string
	Items       *schema
	AllOf       []*schema `yaml:"allOf"`
	Properties  ordered[*schema]
	Required    []string
	// Values is the schema of a map's values. For a free-form object, that schema is empty.
	Values *valueSchema `yaml:"additionalProperties"`
	Omit   bool         `yaml:"x-omit-from-reference"`
}

type valueSchema struct{ schema }

// UnmarshalYAML implements yaml.Unmarshaler.
func (v *valueSchema) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return nil
	}
	return n.Decode(&v.schema)
}

const sourcePath = "httpapi/openapi/openapi.yaml"

// Load reads the description from the repository at root.
func Load(root string) (*Description, error) {
	text, err := os.ReadFile(filepath.Join(root, sourcePath))
	if err != nil {
		return nil, err
	}
	var d Description
	if err := yaml.Unmarshal(text, &d); err != nil {
		return nil, fmt.Errorf("parse OpenAPI description: %w", err)
	}
	for name, header := range d.Components.Headers {
		header.Name = name
	}
	for _, item := range d.Paths {
		for _, method := range item.Value {
			o := method.Value
			o.method = strings.ToUpper(method.Key)
			o.path = item.Key
			d.resolveComponents(o)
			d.operations = append(d.operations, o)
		}
	}
	return &d, nil
}

// resolveComponents replaces references to parameters, responses and headers with their targets, so
// that operations which share a component hold the same pointer.
func (d *Description) resolveComponents(o *operation) {
	for i, p := range o.Parameters {
		if p.Ref != "" {
			o.Parameters[i] = d.Components.Parameters[path.Base(p.Ref)]
		}
	}
	for i, r := range o.Responses {
		if r.Value.Ref != "" {
			o.Responses[i].Value = d.Components.Responses[path.Base(r.Value.Ref)]
		}
	}
	headers := o.success().Headers
	for i, h := range headers {
		h.Value.Name = h.Key
		if h.Value.Ref != "" {
			headers[i].Value = d.Components.Headers[path.Base(h.Value.Ref)]
		}
	}
}

// resolve follows a reference to a schema. name is empty if s is not a reference.
func (d *Description) resolve(s *schema) (target *schema, name string) {
	if s.Ref == "" {
		return s, ""
	}
	return d.Components.Schemas[path.Base(s.Ref)], path.Base(s.Ref)
}

// fields returns the properties of an object, including those that it inherits through allOf.
func (d *Description) fields(s *schema) ordered[*schema] {
	s, _ = d.resolve(s)
	var all ordered[*schema]
	for _, part := range s.AllOf {
		all = append(all, d.fields(part)...)
	}
	return append(all, s.Properties...)
}
