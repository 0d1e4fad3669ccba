package httpdoc

import (
	"fmt"
	"strings"
)

// Surface lists everything in the HTTP API that clients can rely on, as lines of surface.txt.
func (d *Description) Surface() []string {
	var lines []string
	for _, code := range d.ErrorCodes {
		lines = append(lines, fmt.Sprint("HTTP ", code.Value.Status, " ", code.Key))
	}
	for _, scheme := range d.Components.SecuritySchemes {
		if scheme.Value.In == "query" {
			line := "HTTP parameter " + scheme.Value.Name
			lines = append(lines, line, line+" is optional")
		}
	}
	lines = append(lines, d.fieldLines(d.Components.Schemas["Error"], "HTTP error field ")...)
	for _, o := range d.operations {
		lines = append(lines, d.operationLines(o)...)
	}
	return lines
}

func (d *Description) operationLines(o *operation) []string {
	name := o.Name()
	lines := []string{name, name + " needs the permission " + o.Permission}
	for _, p := range o.Parameters {
		line := name + " parameter " + p.Name
		lines = append(lines, line)
		if !p.Required {
			lines = append(lines, line+" is optional")
		}
		lines = append(lines, d.valueLines(p.Schema, line)...)
	}
	success := o.success()
	for _, header := range success.Headers {
		lines = append(lines, name+" header "+header.Key)
	}
	for _, event := range success.Events {
		lines = append(lines, name+" event "+event.Key)
		lines = append(lines, d.fieldLines(event.Value, name+" event "+event.Key+" field ")...)
	}
	if body := o.RequestBody.jsonSchema(); body != nil {
		lines = append(lines, d.fieldLines(body, name+" body field ")...)
	}
	if body := success.jsonSchema(); body != nil {
		lines = append(lines, d.fieldLines(body, name+" field ")...)
	}
	return lines
}

// surfaceTypes holds the names that surface.txt uses for the types of JSON.
var surfaceTypes = map[string]string{
	"":        "object", // composed with allOf
	"object":  "object",
	"array":   "list",
	"string":  "text",
	"integer": "number",
	"number":  "number",
	"boolean": "true or false",
}

// fieldLines returns one line for the type of a value, and one for each value nested in it. A path
// that ends in a space denotes the whole body.
func (d *Description) fieldLines(s *schema, path string) []string {
	s, _ = d.resolve(s)
	var lines []string
	prefix := path
	if !strings.HasSuffix(path, " ") {
		lines = append(d.valueLines(s, path), path+": "+surfaceTypes[s.Type])
		prefix += "."
	}
	switch {
	case s.Omit:
		return lines
	case s.Items != nil:
		return append(lines, d.fieldLines(s.Items, path+"[]")...)
	case s.Values != nil && (s.Values.Type != "" || s.Values.Ref != ""):
		return append(lines, d.fieldLines(&s.Values.schema, prefix+"*")...)
	}
	for _, f := range d.fields(s) {
		lines = append(lines, d.fieldLines(f.Value, prefix+f.Key)...)
	}
	return lines
}

// valueLines lists the values of an enumeration.
func (d *Description) valueLines(s *schema, path string) []string {
	s, _ = d.resolve(s)
	var lines []string
	for _, value := range s.Enum {
		lines = append(lines, path+" may be "+value)
	}
	return lines
}
