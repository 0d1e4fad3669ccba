// Package reference writes docs/reference/flags.md, docs/reference/lookupctl.md and both manual pages, and tests all
// documents. `make docs` writes the pages, and the same test compares them:
//
//	raftlookupd.tmpl  + internal/config  ->  docs/reference/flags.md      ->  docs/man/raftlookupd.8
//	lookupctl.tmpl    + cmd/lookupctl/ctl     ->  docs/reference/lookupctl.md  ->  docs/man/lookupctl.1
//
// The template has Markdown, of which go-md2man makes the manual page. cobra/doc would write a file
// for each command, and repeat all flags in each. Manual pages have no date, so they change only
// when their content does.
//
// docs/reference/http.md and docs/reference/json.md are written by hand, because meanings and
// advice need a writer. Tests here and in cmd/raftlookupd/daemon compare their routes, parameters,
// fields, messages and limits with the code.
//
// docs/reference/surface.txt lists what programs may rely on. It is made of these pages, the settings, the commands and
// package discovery. It only grows, so a test fails for what the code lacks. A line that may go is removed by hand.
//
// Other tests hold for all documents: flags, variables, commands, links and anchors exist. Each
// page is two links away from README.md, and repeats no other. Help texts name a page by its URL or
// as an installed file, because their readers may have no clone.
//
// The package is part of no program, starts no goroutine, and writes no file itself.
package reference
