package config

import (
	"fmt"
	"io"
	"strings"
)

const helpHead = "raftlookupd is a clustered drop-in replacement for nsqlookupd.\n"

const helpRules = `
Flags take one dash or two. Each can also be set in the environment (-tcp-address is
RAFTLOOKUPD_TCP_ADDRESS) and in the file of -config (tcp_address = "0.0.0.0:4160"). Flags override
environment variables, which override the file. Durations look like 700ms, 45s or 5m.
`

// Use holds a command line and a description of it.
type Use struct{ Line, Does string }

// Words returns the command lines of the commands beside the daemon.
func Words() []Use {
	return []Use{
		{"raftlookupd config [FILE] [flags]",
			"print the settings with the source of each, and check the files that they name"},
		{"raftlookupd healthcheck [HOST:PORT]", "exit with code 0 if the replica at that address is ready"},
		{"raftlookupd recover -data-path DIR", "restart a cluster whose majority is lost for good"},
	}
}

// Examples returns command lines that start a replica.
func Examples() []Use {
	return []Use{
		{"raftlookupd -data-path=/var/lib/raftlookupd",
			"a single replica on nsqlookupd's ports that keeps its registry on disk"},
		{"raftlookupd -data-path=/var/lib/raftlookupd -join=lookup1,lookup2,lookup3 -bootstrap-expect=3 " +
			"-without-quorum=overlay",
			"one of three replicas that form a cluster; the same line on each of them"},
		{"raftlookupd -config=/etc/raftlookupd.toml -log-level=debug",
			"settings from a file, one of them overridden"},
		{"raftlookupd -tcp-address=127.0.0.1:0 -http-address=127.0.0.1:0 -data-path=$(mktemp -d)",
			"a temporary replica on free ports, which it logs"},
	}
}

func printHelp(out io.Writer, options []option) error {
	var b strings.Builder
	b.WriteString(helpHead + "\nUsage: raftlookupd [flags]\n")
	for _, w := range Words() {
		fmt.Fprintf(&b, "       %-36s %s\n", w.Line, w.Does)
	}
	preset, group := Default(""), ""
	for _, o := range options {
		if o.group != group {
			group = o.group
			b.WriteString("\n" + group + ":\n")
		}
		b.WriteString("  -" + o.name)
		if o.arg != "" {
			b.WriteString(" " + o.arg)
		}
		b.WriteString("\n        " + o.usage)
		if d := shownDefault(o, &preset); d != "" {
			b.WriteString(" (default " + d + ")")
		}
		b.WriteString("\n")
	}
	b.WriteString(helpRules + "\nExamples:\n")
	for _, e := range Examples() {
		b.WriteString("  " + e.Line + "\n        " + e.Does + "\n")
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// shownDefault returns the default for the help. It is "" for an empty text, an empty list, and a switch
// that is off.
func shownDefault(o option, preset *Config) string {
	if o.computed != "" {
		return o.computed
	}
	switch shown := o.field.show(preset); {
	case shown == `""` || shown == "[]" || shown == "false":
		return ""
	case strings.Contains(shown, " "):
		return shown
	default:
		return strings.Trim(shown, `"`)
	}
}
