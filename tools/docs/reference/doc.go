// Package reference generates the command references and man pages, and tests all documentation.
// `make docs` regenerates these pages, and TestPagesAreUpToDate fails if they are stale:
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
//	raftlookupd.tmpl + internal/config    ->  docs/reference/flags.md,     docs/man/raftlookupd.8
//	lookupctl.tmpl   + cmd/lookupctl/ctl  ->  docs/reference/lookupctl.md, docs/man/lookupctl.1
//	httpapi/openapi/openapi.yaml          ->  docs/reference/http.md and openapi.json, by package httpdoc
//	metrics.tmpl     + GET /metrics       ->  docs/reference/metrics.md
//
// The templates produce Markdown, which go-md2man converts to man pages. cobra/doc is not used,
// because it writes one file per command and repeats the global flags in each. The man pages have no
// date, so they change only when their content does.
//
// A test generates the reference of metrics, because it scrapes the leader of a simulated cluster.
//
// docs/reference/json.md is written by hand, and a test checks its commands and fields against the
// code. For the types that lookupctl shares with the HTTP API, json.md links to http.md.
//
// docs/reference/surface.txt lists the public interface. It is derived from those pages, the
// OpenAPI description, the settings, the commands and the discovery package. Regenerating it only
// adds lines, and a test fails if the code stops providing a listed item. A line can only be
// removed by hand.
//
// Other tests apply to every document. They check that flags, variables, commands, links and anchors
// exist, that each page is within two links of README.md, and that no page duplicates another. Help
// texts must refer to a page by URL or installed path, because their readers may not have a clone.
// Every page is also parsed as GitHub Flavored Markdown, to find rows with too many or too few cells,
// and text that would be taken for HTML or other markup.
//
// The package is not linked into any program.
package reference
