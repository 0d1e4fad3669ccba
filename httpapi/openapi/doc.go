// Package openapi holds the OpenAPI 3.0 description of the HTTP API.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// openapi.yaml is written by hand, and is the only source of the API's documentation: `make docs`
// generates docs/reference/http.md from it, and openapi.json, which replicas serve. Tests in httpapi
// compare openapi.json with the routes, parameters, error codes and response types in the code, and
// simulation/contract validates the responses of running clusters against it.
//
// The file follows these conventions:
//
//   - The description of an error response is the list of its error codes.
//   - Links are relative to docs/reference/http.md. In openapi.json they are absolute.
//     The reference has no table for an object whose fields lack descriptions. The fields of such an
//     object must be shown in an example or in another description.
//   - Objects allow unknown fields, so that generated clients keep working with later releases.
//     The tests reject unknown fields anyway.
//
// The file uses these OpenAPI extensions:
//
//	x-error-codes          the status and the meaning of every error code
//	x-permission           the permission that an operation requires in the auth file
//	x-events               the schema of each server-sent event in a response
//	x-displayName          the heading of a tag
//	x-summaries-only       the reference lists this tag's operations in a table, without sections
//	x-omit-from-reference  the reference and surface.txt do not list this schema's fields
package openapi
