// Package tomltext decodes TOML files in bounded memory. The underlying toml package stores the
// full path of every key, so a small but deeply nested file could take gigabytes. Package tomltext
// rejects such a file before decoding it.
//
// The toml package also loses some values without an error. Warnings describes those.
package tomltext
