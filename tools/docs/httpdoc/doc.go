// Package httpdoc derives documentation from the OpenAPI description in httpapi/openapi: the page
// docs/reference/http.md, the lines of surface.txt that concern the HTTP API, and the JSON form that
// replicas serve.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The page states each fact once. Parameters, headers and errors that all routes of a tag share are
// listed under the tag, and an object is described where it first appears. The limits, which
// OpenAPI cannot express, are part of page.tmpl.
package httpdoc
