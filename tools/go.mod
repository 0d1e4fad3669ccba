// Development tools: the generator of the reference pages, mutation testing and the cross-platform
// type check. This is a separate module so that the product does not depend on what they need.
module github.com/raftlookupd/raftlookupd/tools

go 1.26.0

replace github.com/raftlookupd/raftlookupd => ..

require (
	github.com/cpuguy83/go-md2man/v2 v2.0.7
	github.com/raftlookupd/raftlookupd v0.0.0
	github.com/spf13/cobra v1.10.2
	github.com/spf13/pflag v1.1.0
	github.com/yuin/goldmark/v2 v2.1.17
	go.uber.org/goleak v1.3.0
	go.yaml.in/yaml/v3 v3.0.6
	golang.org/x/tools v0.54.0
)

require (
	github.com/BurntSushi/toml v1.6.0 // indirect
	github.com/inconshreveable/mousetrap v1.1.0 // indirect
	github.com/mattn/go-isatty v0.0.24 // indirect
	github.com/russross/blackfriday/v2 v2.1.0 // indirect
	github.com/tidwall/btree v1.8.2 // indirect
	github.com/zeebo/xxh3 v1.2.1 // indirect
	golang.org/x/mod v0.44.0 // indirect
	golang.org/x/sync v0.25.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
)
