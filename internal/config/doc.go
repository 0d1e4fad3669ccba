// Package config builds a validated Config from the command line, the environment and a TOML file.
//
// Flags override environment variables (RAFTLOOKUPD_…), which override the file, which overrides
// the defaults. nsqlookupd's command lines and files work unchanged. Each setting is one row of the
// options table, which holds its names, default, bounds and description.
package config
