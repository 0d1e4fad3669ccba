// Package output prints what lookupctl has to say: a result as a table or as JSON on stdout, and
// warnings and progress on stderr. It knows nothing of commands, flags or the cluster.
//
// A Printer owns the two streams, and a Page collects the text of one result. Both pass every line
// through Sanitize, so text from the network cannot control a terminal; only Printer.Print,
// Printer.WriteStderr and the Page's own buffer take text as it is. Only output to a terminal is
// wrapped or loses columns.
package output
