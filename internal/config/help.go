package config

import (
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

const (
	referenceURL = "https://github.com/raftlookupd/raftlookupd/blob/main/docs/reference/flags.md"

	// defaultHelpWidth applies when the help is not written to a terminal.
	defaultHelpWidth = 80
	minHelpWidth     = 50
)

// Use is a command line and a description of what it does.
type Use struct{ Line, Does string }

// Commands returns the subcommands of raftlookupd.
func Commands() []Use {
	return []Use{
		{"raftlookupd config [FILE] [flags]", "validate and print the effective settings, with the source of each"},
		{"raftlookupd healthcheck [HOST:PORT]", "exit with code 0 if the replica at that address is ready"},
		{"raftlookupd recover -data-path DIR", "rebuild a cluster that has permanently lost its quorum"},
	}
}

// Examples returns typical command lines that start a replica.
func Examples() []Use {
	return []Use{
		{
			Does: "Run a single replica on nsqlookupd's ports.",
			Line: "raftlookupd -data-path=/var/lib/raftlookupd",
		},
		{
			Does: "Form a cluster of three. Use the same command on every machine.",
			Line: "raftlookupd -data-path=/var/lib/raftlookupd -join=lookup1,lookup2,lookup3 -bootstrap-expect=3",
		},
		{
			Does: "Read the settings from a file, and override one of them.",
			Line: "raftlookupd -config=/etc/raftlookupd.toml -log-level=debug",
		},
		{
			Does: "Run a throwaway replica on free ports, which it logs.",
			Line: `raftlookupd -tcp-address=127.0.0.1:0 -http-address=127.0.0.1:0 -data-path="$(mktemp -d)"`,
		},
	}
}

// printHelp writes the help, wrapped to the terminal. If verbose is false, only the common flags
// are described. The help always names every flag, because scripts search the help to detect
// features.
func printHelp(out io.Writer, options []option, verbose bool) error {
	width := defaultHelpWidth
	if f, ok := out.(*os.File); ok {
		if columns := platform.TerminalWidth(f); columns > 0 {
			width = max(columns, minHelpWidth)
		}
	}
	_, err := io.WriteString(out, formatHelp(options, verbose, width))
	return err
}

func formatHelp(options []option, verbose bool, width int) string {
	h := helpText{width: width}
	h.paragraph("", "raftlookupd is a clustered drop-in replacement for nsqlookupd.")
	h.WriteString("\nUsage: raftlookupd [flags]\n\nExamples:\n")
	for _, example := range Examples() {
		h.paragraph("  # ", example.Does)
		h.command(example.Line)
		h.WriteString("\n")
	}

	var common, others []option
	for _, o := range options {
		if o.isCommon && !verbose {
			common = append(common, o)
		} else {
			others = append(others, o)
		}
	}
	if len(common) > 0 {
		h.WriteString("Common flags:\n")
		h.describe(common)
		h.WriteString("\n")
		h.paragraph("", "Other flags (-help -verbose describes them):")
	}
	for _, group := range byGroup(others) {
		if verbose {
			h.WriteString(group[0].group + ":\n")
			h.describe(group)
			h.WriteString("\n")
			continue
		}
		h.WriteString("  " + group[0].group + ":\n")
		var names []string
		for _, o := range group {
			names = append(names, "-"+o.name)
		}
		h.wrap(names, "    ", "    ", "")
	}
	if !verbose {
		h.WriteString("\n")
	}

	h.WriteString("Commands:\n")
	for _, command := range Commands() {
		h.WriteString("  " + command.Line + "\n")
		h.paragraph(descriptionIndent, command.Does)
	}
	h.WriteString("\n")
	h.paragraph("", "Flags take one dash or two. Each can also be set in the environment (-tcp-address is "+
		"RAFTLOOKUPD_TCP_ADDRESS) or in the -config file (tcp_address). Flags override the environment, "+
		"which overrides the file. Durations look like 700ms, 45s or 5m.")
	h.WriteString("\nFull reference:\n" + referenceURL + "\n")
	return h.String()
}

// byGroup splits options into runs with the same group.
func byGroup(options []option) (groups [][]option) {
	for i, o := range options {
		if i == 0 || o.group != options[i-1].group {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], o)
	}
	return groups
}

const descriptionIndent = "        "

// helpText builds text that is wrapped to a given width.
type helpText struct {
	strings.Builder
	width int
}

// describe writes flags in the layout of the flag package, as nsqlookupd's help does.
func (h *helpText) describe(options []option) {
	preset := Default("")
	for _, o := range options {
		h.WriteString(strings.TrimRight("  -"+o.name+" "+o.arg, " ") + "\n")
		usage := o.usage
		if value := shownDefault(o, &preset); value != "" {
			usage += " (default " + value + ")"
		}
		h.paragraph(descriptionIndent, usage)
	}
}

func (h *helpText) paragraph(indent, text string) { h.wrap(strings.Fields(text), indent, indent, "") }

// command writes a command line that can be pasted into a shell, without breaking a quoted value.
func (h *helpText) command(line string) {
	var words []string
	for word := range strings.FieldsSeq(line) {
		if n := len(words); n > 0 && strings.Count(words[n-1], `"`)%2 == 1 {
			words[n-1] += " " + word
		} else {
			words = append(words, word)
		}
	}
	h.wrap(words, "  ", "      ", ` \`)
}

// wrap writes the words, breaking lines at h.width. The first line has its own prefix, and all
// other lines start with indent. The continuation string is appended to every line but the last. A
// word that is too long overflows its line.
func (h *helpText) wrap(words []string, first, indent, continuation string) {
	line := first + words[0]
	for _, word := range words[1:] {
		if utf8.RuneCountInString(line+" "+word+continuation) > h.width {
			h.WriteString(line + continuation + "\n")
			line = indent + word
		} else {
			line += " " + word
		}
	}
	h.WriteString(line + "\n")
}

// shownDefault returns the default as the help shows it. The result is empty if the default is an
// empty string, an empty list or false.
func shownDefault(o option, preset *Config) string {
	if o.computedDefault != "" {
		return o.computedDefault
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
