package systemd

import (
	"fmt"
	"strings"
	"testing"
)

const plainUnit = "[Service]\nExecStart=/usr/bin/raftlookupd\n"

func loadDropIn(t *testing.T, name, text string) *Service {
	t.Helper()
	s, _ := load(t, map[string]string{"lib/" + unitName: plainUnit, "etc/" + unitName + ".d/" + name: text})
	return s
}

// Each drop-in loses one setting, whose value must not appear in the message.
func TestIgnoredUnitLines(t *testing.T) {
	const (
		header   = "[Service]\n"
		command  = header + "ExecStart=\nExecStart=/usr/bin/raftlookupd"
		variable = "RAFTLOOKUPD_AUTH_FILE=/secret"
	)
	for _, c := range []struct {
		dropIn string
		line   int
		cause  string
	}{
		{command + "\n  -auth-file=/secret", 4, "not part of a command"},
		{command + " \\ \n  --auth-file \\\n /secret", 4, "not part of a command"},
		{command + " \\\\\n  '-auth-file=/secret'", 4, "not part of a command"},
		{command + " \\\n\n  $OPTS -auth-file=/secret", 5, "not part of a command"},
		{"Environment=" + variable, 1, "[Service] section"},
		{"[service]\nEnvironment=" + variable, 2, "[Service] section"},
		{header + "[Install]\nExecStart=raftlookupd -auth-file=/secret", 3, "[Service] section"},
		{header + variable, 2, "begin with Environment="},
		{header + "export " + variable, 2, "begin with Environment="},
		{header + `OPTS="-auth-file /secret"`, 2, "begin with Environment="},
		{header + "Environment=A=1\n TZ=UTC \\\n " + variable, 3, "begin with Environment="},
		{header + "Enviroment=" + variable, 2, "begin with Environment="},
		{header + "EXECSTART=raftlookupd -auth-file=/secret", 2, "begin with ExecStart="},
		{header + "Environment=RAFTLOOKUPD_AUTH_FILE = /secret", 2, "NAME=value"},
		{header + `Environment="` + variable, 2, "NAME=value"},
		{header + "Environment=“" + variable + "”", 2, "NAME=value"},
		{header + "Environment=" + variable + `\ `, 2, "NAME=value"},
		{header + "Environment=A=1 \\\nEnvironment=" + variable, 3, "backslash above"},
		{header + "  Nice=1 \\\n  Environment=" + variable, 3, "backslash above"},
		{header + "Environment=-auth-file=/secret", 2, "NAME=value"},
		{header + "no_proxy=a " + variable, 2, "begin with Environment="},
		{header + "\u00a0Environment=" + variable, 2, "invisible character"},
		{command + "\n\u00a0 -auth-file=/secret", 4, "not part of a command"},
		{"[Service]\u00a0\nEnvironment=" + variable, 2, "[Service] section"},
		{`[Service]\nEnvironment=` + variable, 1, "a line of its own"},
		{header + "Nice=1 \\\n# a note\nEnvironment=A=1 \\\n " + variable, 4, "backslash above"},
	} {
		ignored := loadDropIn(t, "a.conf", c.dropIn).Ignored
		if len(ignored) != 1 || fmt.Sprint(ignored[0].Settings) != "[{AUTH_FILE /secret}]" {
			t.Errorf("%q: got %+v, want one line with the auth file", c.dropIn, ignored)
			continue
		}
		problem := ignored[0].Problem
		for _, want := range []string{fmt.Sprintf("a.conf, line %d:", c.line), c.cause, "data path"} {
			if !strings.Contains(problem, want) {
				t.Errorf("%q: %q lacks %q", c.dropIn, problem, want)
			}
		}
		if strings.Contains(problem, "/secret") {
			t.Errorf("%q: %q quotes the line", c.dropIn, problem)
		}
	}
}

func TestUnitLinesThatAreLeftAlone(t *testing.T) {
	for _, lines := range []string{
		"ExecStartPre=/bin/sh -c '\\\nRAFTLOOKUPD_NAME=a; \\\n Environment=test; echo \\\n--tls-required'",
		`Environment="RAFTLOOKUPD_LOG_PREFIX=a #1" # it's a note`,
		`Environment = OPTS="-name a" %p_HOME=/ EMPTY=`,
		"Environment=OWNER=two words",
		"TZ=UTC",
		"UnsetEnvironment=RAFTLOOKUPD_AUTH_FILE",
		"#  -auth-file=/a",
		"X-Environment=a\n[X-Site]\nRAFTLOOKUPD_NAME=a\nEnvironment=prod",
	} {
		if ignored := loadDropIn(t, "a.conf", "[Service]\n"+lines).Ignored; len(ignored) > 0 {
			t.Errorf("%q: got %+v", lines, ignored)
		}
	}
}

func TestSettingsInUnitLine(t *testing.T) {
	for text, want := range map[string]string{
		"-tls-required -name a -reader":              "[{TLS_REQUIRED true} {NAME a} {READER true}]",
		`-tls-required=false\`:                       "[{TLS_REQUIRED false}]",
		`RAFTLOOKUPD_AUTH_FILE="" RAFTLOOKUPD_NAME=`: "[{AUTH_FILE } {NAME }]",
		"-name=a#1 # -auth-file=/a":                  "[{NAME a#1}]",
		"-reader ; -auth-file=/a":                    "[{READER true}]",
		"RAFTLOOKUPD_TLS_CERT= TZ=UTC":               "[{TLS_CERT }]",
		"OLD_RAFTLOOKUPD_AUTH_FILE=/a":               "[]",
		"EnvironmentFile=-/auth-file":                "[]",
	} {
		if got := fmt.Sprint(settingsInUnitLine(text)); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestDropInWithoutAnExtension(t *testing.T) {
	const dropIn = "[Service]\nEnvironment=A=1"
	for _, c := range []struct {
		name, text string
		warnings   int
	}{
		{"override", dropIn, 1},
		{"override", byteOrderMark + dropIn, 1},
		{"override~", dropIn, 0},
		{"override.off", dropIn, 0},
		{"old/override", dropIn, 0},
		{"README", "Put [Service] first.", 0},
	} {
		if s := loadDropIn(t, c.name, c.text); len(s.Warnings) != c.warnings || len(s.Env) > 0 || s.Err != nil {
			t.Errorf("%s with %q: got %+v, want %d warnings", c.name, c.text, s, c.warnings)
		}
	}
}

// On most systems, /lib and /usr/lib are the same directory.
func TestMisnamedDropInIsReportedOnce(t *testing.T) {
	_, dir := load(t, map[string]string{unitName: plainUnit, unitName + ".d/override": "[Service]"})
	if s := (Layout{UnitDirs: []string{dir, dir}}).Load(); len(s.Warnings) != 1 {
		t.Errorf("got the warnings %q, want one", s.Warnings)
	}
}

func FuzzUnitLines(f *testing.F) {
	f.Add("\ufeffEnvironment=\"RAFTLOOKUPD_A = \\\r\n# b\nExecStart=c \\ \n -d=\\")
	f.Fuzz(func(t *testing.T, content string) {
		var s Service
		lines, _ := joinLines(content)
		for _, line := range lines {
			s.checkUnitLine(unitName, "[Service]", line)
		}
		if len(s.Ignored) > 1+strings.Count(content, "\n") {
			t.Errorf("%q has a line that is reported twice: %+v", content, s.Ignored)
		}
	})
}
