// Package logging provides the structured logger of a replica, in nsqlookupd's text format or as
// JSON, and adapts it for the HashiCorp libraries. A Buffer between the logger and stderr ensures
// that logging never blocks on a slow reader.
//
// Every Write contains only complete lines. Without a Buffer that is a single line, and with a
// Buffer it is up to 4 KiB of lines. Several loggers and other programs can therefore share a file.
// Loggers are safe for concurrent use.
//
// A Buffer owns one goroutine, which Close stops. The package has no global state and never exits
// the process; LevelFatal is only a severity.
package logging
