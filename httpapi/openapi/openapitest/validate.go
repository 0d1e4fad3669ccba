package openapitest

import (
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
)

// Response is a complete HTTP response.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// ErrorCode returns the code at the start of an error in JSON or plain text.
func (r Response) ErrorCode() string {
	var body struct{ Message string }
	if json.Unmarshal(r.Body, &body) == nil {
		return body.Message
	}
	code, _, _ := strings.Cut(string(r.Body), ":")
	return code
}

func (d *Description) input(o Operation, request *http.Request) *openapi3filter.RequestValidationInput {
	return &openapi3filter.RequestValidationInput{
		Request: request,
		Route: &routers.Route{
			Spec:      d.T,
			Path:      o.Path,
			PathItem:  d.Paths.Value(o.Path),
			Method:    o.Method,
			Operation: o.Operation,
		},
		Options: &openapi3filter.Options{
			ExcludeRequestBody: true,
			AuthenticationFunc: openapi3filter.NoopAuthenticationFunc,
		},
	}
}

// CheckRequest returns an error if the request's parameters do not match the operation.
func (d *Description) CheckRequest(o Operation, request *http.Request) error {
	withoutBody := *request
	withoutBody.Body = nil
	return openapi3filter.ValidateRequest(request.Context(), d.input(o, &withoutBody))
}

// CheckResponse returns an error if a response does not match the operation. It is stricter than
// OpenAPI: every field, error code, event and X-Raftlookup header must be described.
func (d *Description) CheckResponse(o Operation, request *http.Request, r Response) error {
	described := o.Responses.Status(r.Status)
	if described == nil {
		described = o.Responses.Default()
	}
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	content := described.Value.Content.Get(mediaType)
	if content == nil && len(r.Body) > 0 {
		return fmt.Errorf("the content type %q is not described", mediaType)
	}
	input := &openapi3filter.ResponseValidationInput{
		RequestValidationInput: d.input(o, request),
		Status:                 r.Status,
		Header:                 r.Header,
		// kin-openapi has no decoders for these types.
		Options: &openapi3filter.Options{
			ExcludeResponseBody: mediaType == "text/event-stream" || mediaType == "text/html",
		},
	}
	errs := []error{openapi3filter.ValidateResponse(request.Context(), input.SetBodyBytes(r.Body))}

	for name := range r.Header {
		if strings.HasPrefix(name, "X-Raftlookup-") && described.Value.Headers[name] == nil {
			errs = append(errs, fmt.Errorf("the header %s is not described", name))
		}
	}
	if codes := Codes(described.Value); codes != nil {
		if code := r.ErrorCode(); !slices.Contains(codes, code) || d.Statuses[code] != r.Status {
			errs = append(errs, fmt.Errorf("the error %d %s is not described", r.Status, code))
		}
	}
	switch {
	case len(r.Body) == 0:
	case mediaType == "application/json":
		errs = append(errs, CheckJSON(content.Schema.Value, r.Body))
	case mediaType == "text/event-stream":
		errs = append(errs, d.checkEvents(described.Value, r.Body))
	}
	return errors.Join(errs...)
}

// Events returns the schema of each server-sent event in a response.
func (d *Description) Events(r *openapi3.Response) map[string]*openapi3.Schema {
	schemas := map[string]*openapi3.Schema{}
	events, _ := r.Extensions["x-events"].(map[string]any)
	for name, event := range events {
		object, _ := event.(map[string]any)
		ref, _ := object["$ref"].(string)
		if schema := d.Components.Schemas[strings.TrimPrefix(ref, "#/components/schemas/")]; schema != nil {
			schemas[name] = schema.Value
		}
	}
	return schemas
}

func (d *Description) checkEvents(r *openapi3.Response, stream []byte) error {
	schemas := d.Events(r)
	var event string
	for line := range strings.Lines(string(stream)) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), ": "); name {
		case "event":
			event = value
		case "data":
			if schemas[event] == nil {
				return fmt.Errorf("the event %q is not described", event)
			}
			if err := CheckJSON(schemas[event], []byte(value)); err != nil {
				return fmt.Errorf("event %s: %w", event, err)
			}
		}
	}
	return nil
}

// CheckJSON returns an error if a JSON document does not match the schema, or has a field that the
// schema does not describe.
func CheckJSON(s *openapi3.Schema, document []byte) error {
	var value any
	if err := json.Unmarshal(document, &value); err != nil {
		return err
	}
	if err := s.VisitJSON(value, openapi3.EnableFormatValidation()); err != nil {
		return err
	}
	return unknownFields(s, value, "")
}

// unknownFields reports the fields of a value that the schema does not describe. Apart from such
// fields, the value must match the schema.
func unknownFields(s *openapi3.Schema, value any, path string) error {
	var errs []error
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			errs = append(errs, unknownFields(s.Items.Value, item, path+"[]"))
		}
	case map[string]any:
		properties, _ := Fields(s)
		for name, member := range value {
			switch additional := s.AdditionalProperties; {
			case properties[name] != nil:
				errs = append(errs, unknownFields(properties[name].Value, member, path+"."+name))
			case additional.Schema != nil:
				errs = append(errs, unknownFields(additional.Schema.Value, member, path+".*"))
			case additional.Has == nil:
				errs = append(errs, fmt.Errorf("the field %s.%s is not described", path, name))
			}
		}
	}
	return errors.Join(errs...)
}
