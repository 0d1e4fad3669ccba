// Package contract tests that running clusters respond as the OpenAPI description says. It has no
// code outside its tests.
package contract
