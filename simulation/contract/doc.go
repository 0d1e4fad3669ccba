// Package contract tests that running clusters respond as the OpenAPI description says. It has no
// code outside its tests.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package contract
