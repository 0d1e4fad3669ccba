package ctl

import (
	"strings"
	"testing"
)

func TestUsageErrors(t *testing.T) {
	for _, c := range []struct{ args, want, help string }{
		{"", "missing command", ""},
		{"statsu", `unknown command "statsu", did you mean status?`, ""},
		{"statsu --force", `unknown command "statsu", did you mean status?`, ""},
		{"topic list", `unknown command "topic list", did you mean 'lookupctl topics'?`, "topic"},
		{"backup x --force", `unknown command "backup", did you mean 'lookupctl snapshot save FILE'?`, ""},
		{"help backup", `unknown command "backup", did you mean 'lookupctl snapshot save FILE'?`, "help"},
		{"topics delete t", `unknown command "topics delete", did you mean 'lookupctl topic delete TOPIC'?`, "topics"},
		{"nonsense", `unknown command "nonsense"`, ""},
		{"bogus --help", `unknown command "bogus"`, ""},
		{"-h statsu", `unknown command "statsu", did you mean status?`, ""},
		{"topic crate --help", `unknown command "topic crate", did you mean create?`, "topic"},
		{"topic", "topic requires a subcommand: create, delete, resume, tombstone, undelete", "topic"},
		{"topic crate t", `unknown command "topic crate", did you mean create?`, "topic"},
		{"channel", "channel requires a subcommand: create, delete, undelete", "channel"},
		{"snapshot", "snapshot requires a subcommand: inspect, restore, save", "snapshot"},
		{"topic create", "topic create requires TOPIC", "topic create"},
		{"topic create a b", `topic create takes only TOPIC, got extra argument "b"`, "topic create"},
		{"topic tombstone a", "topic tombstone requires NODE", "topic tombstone"},
		{"topic delete *", "topic delete does not accept *, which would delete every topic", "topic delete"},
		{"channel create", "channel create requires TOPIC CHANNEL…", "channel create"},
		{"status r1", `status takes no arguments, got "r1"`, "status"},
		{"join", "join requires ADDRESS", "join"},
		{"join a --addr b,c", "join acts on one replica, but 2 addresses were given; choose one with --addr", "join"},
		{"leave --addr b --addr c", "leave acts on one replica, but 2 addresses were given; choose one with --addr",
			"leave"},
		{"remove", "remove requires NAME or --id", "remove"},
		{"remove a b", `remove takes only [NAME], got extra argument "b"`, "remove"},
		{"import", "import requires --from", "import"},
		{"apply", "apply requires -f FILE", "apply"},
		{"enroll", "enroll requires either NODE or --all", "enroll"},
		{"enroll --all n1", "enroll requires either NODE or --all", "enroll"},
		{"shadow", "shadow requires --from", "shadow"},
		{"shadow --from a --every 1ms", "--every must be at least 100ms, not 1ms", "shadow"},
		{"import --from a://b", `"a://b": the scheme must be http or https`, "import"},
		{"watch --interval 1ms", "--interval must be at least 100ms, not 1ms", "watch"},
		{"completion", "completion requires bash|zsh|fish|powershell", "completion"},
		{"completion tcsh", `completion supports bash, zsh, fish and powershell, not "tcsh"`, "completion"},
		{"help nonsense", `unknown command "nonsense"`, "help"},
		{"status --nonsense", "unknown flag: --nonsense", "status"},
		{"-o xml status", `-o must be table or json, not "xml"`, "status"},
		{"--timeout 0 status", "--timeout must be a positive duration, such as 10s, not 0s", "status"},
		{"--timeout -1s status", "--timeout must be a positive duration, such as 10s, not -1s", "status"},
		{"--timeout 7 status", `invalid argument "7" for "--timeout" flag: must be a duration like "30s" or "5m"`,
			"status"},
		{"--addr , status", "missing address; expected one such as 127.0.0.1:4161", "status"},
		{"--addr a:b status",
			`"a:b" is not a valid address; expected one such as lookup1, lookup1:4161 or http://lookup1:4161`,
			"status"},
	} {
		r := (&run{}).do(t, strings.Fields(c.args)...)
		line := strings.Replace("lookupctl: "+c.want+"; see", "?; see", "? See", 1)
		r.want(t, 2, "", line+" 'lookupctl"+strings.TrimRight(" "+c.help, " ")+" --help'\n")
	}
	(&run{env: []string{"LOOKUPCTL_ADDR=ftp://a"}}).do(t, "topics").
		want(t, 2, "", "lookupctl: \"ftp://a\": the scheme must be http or https; see 'lookupctl topics --help'\n")
}

func TestCommonGuessesPointToRealCommands(t *testing.T) {
	for command, guesses := range commonGuesses {
		cmd, rest, err := New().Find(strings.Fields(command))
		if err != nil || cmd.HasSubCommands() || cmd.ParseFlags(rest) != nil {
			t.Errorf("%q is not a command", command)
		}
		for _, guess := range guesses {
			r := (&run{}).do(t, append(strings.Fields(guess), "x", "y")...)
			if r.code != exitUsage || !strings.Contains(r.stderr.String(), "'lookupctl "+command+"'?") {
				t.Errorf("%s: exit code %d, %s", guess, r.code, r.stderr.String())
			}
		}
	}
}
