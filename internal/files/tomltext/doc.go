// Package tomltext decodes TOML files in bounded memory. Package toml stores the full path of every
// key, so a small but deeply nested file could take gigabytes. This package rejects such a file
// before decoding it.
package tomltext
