// Package tomltext decodes TOML files of the product within bounded memory. Package toml notes for
// each key the names of all tables around it, so a small file with keys within keys could take
// gigabytes. This package refuses such a file before.
package tomltext
