package config

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestValuesAreCleanedOrRejected passes values with the stray quotes, whitespace and unexpanded
// syntax that shells, service managers and containers leave behind.
func TestValuesAreCleanedOrRejected(t *testing.T) {
	t.Setenv("HOME", "/home/me")
	t.Chdir(t.TempDir())
	const pem = "-----BEGIN PRIVATE KEY-----"
	for _, c := range []struct{ name, value, want string }{
		{"data-path", `"/data"`, `"/data"`},
		{"data-path", `'/data'`, `"/data"`},
		{"data-path", "~/lookup", "~ is not expanded here: write /home/me/lookup"},
		{"data-path", "$HOME/lookup", "$HOME is not expanded here: write /home/me/lookup"},
		{"data-path", "${DIR}/lookup", "${DIR} is not expanded here: write out its value"},
		{"data-path", "~me/x", "~me is not expanded here: write out its value"},
		{"data-path", "/data ", `leading or trailing whitespace in "/data ": write /data`},
		{"data-path", "/var/lib/raftlookupd/replica/one1",
			`"/var/lib/raftlookupd/replica/one1"`}, // 32 characters of base64
		{"auth-file", "/etc/a b$.toml", `"/etc/a b$.toml"`},
		{"gossip-key-file", "Ql0aIMVe2dVCqkGBfDyf2A==", "but got a key"},
		{"tls-key", pem, "but got a key"},
		{"broadcast-address", "$(hostname -f)", "$(hostname -f) is not expanded here: write " + hostname(t)},
		{"broadcast-address", "`hostname`", "`hostname` is not expanded here: write " + hostname(t)},
		{"broadcast-address", "http://lookup1:4161/", `"lookup1"`},
		{"broadcast-address", "lookup1:4160", `"lookup1"`},
		{"broadcast-address", "[::1]:4160", `"::1"`},
		{"broadcast-address", "10.0.0.1/24", `"10.0.0.1"`},
		{"broadcast-address", ":4160", `"` + hostname(t) + `"`},
		{"broadcast-address", "two words", "must be only a hostname or IP address"},
		{"broadcast-address", " lookup1\n", `"lookup1"`},
		{"broadcast-address", "::1", `"::1"`},
		{"http-address", "http://lookup1", "must be host:port, not \"http://lookup1\": write lookup1:4161"},
		{"http-address", "4161", "write 0.0.0.0:4161"},
		{"http-address", "", `"0.0.0.0:4161"`},
		{"cluster-advertise-address", "tcp://lookup1:4162", "write lookup1:4162"},
		{"join", "a;b c\n[::1]:4163", `["a", "b", "c", "[::1]:4163"]`},
		{"join", `["a", "[::1]:4163"]`, `["a", "[::1]:4163"]`},
		{"join", `['a','b']`, `["a", "b"]`},
		{"join", "[a, b:1]", `["a", "b:1"]`},
		{"join", "[::1]", `["[::1]"]`},
		{"join", "[fe80::1],[::1]", `["[fe80::1]", "[::1]"]`},
		{"join", "http://a:4163", "write a:4163"},
		{"join", "http://a", "write a"},
		{"join", "“a”,‘b’", `["a", "b"]`},
		{"join", "a,b # the old ones", `["a", "b"]`},
		{"join", "„a,b“", `["a", "b"]`},
		{"broadcast-address", "“lookup1”", `"lookup1"`},
		{"broadcast-address", `"lookup1”`, `"lookup1"`},
		{"broadcast-address", "« lookup1 »", `"lookup1"`},
		{"data-path", "“/data”", `"/data"`},
		{"data-path", "/home/James’", `"/home/James’"`},
		{"backup-max-age", "1d", `"24h0m"`},
		{"backup-max-age", "1.5d30m", `"36h30m"`},
		{"backup-max-age", "1day", "must be a duration"},
		{"log-level", "info ", `"info"`},
		{"register-window", "", "256"},
		{"replica-grace", " 2m ", `"2m"`},
		{"log-prefix", `"x" `, `"\"x\" "`},
		{"log-prefix", "", `""`},
	} {
		for _, at := range []string{"-" + c.name, option{name: c.name}.env()} {
			if at[0] != '-' && (c.value == "" || c.name == "log-prefix") {
				continue // see TestQuotesOfEnvFiles
			}
			said := saidOf(t, c.name, at, c.value)
			if !strings.HasPrefix(said, at+": ") || !strings.Contains(said, c.want) || strings.Contains(said, pem) {
				t.Errorf("%s=%s: %s, want %s", at, c.value, said, c.want)
			}
		}
	}
}

// saidOf sets an option through its flag or its environment variable. It returns the error, or the
// value in effect.
func saidOf(t *testing.T, name, at, value string) string {
	t.Helper()
	var args, env []string
	if at[0] == '-' {
		args = []string{at + "=" + value}
	} else {
		env = []string{at + "=" + value}
	}
	got, err := Parse(args, env, io.Discard)
	if err != nil {
		return err.Error()
	}
	for _, o := range options() {
		if o.name == name {
			return at + ": " + o.field.show(&got)
		}
	}
	t.Fatal("no option " + name)
	return ""
}

func TestQuotesOfEnvFiles(t *testing.T) {
	c, err := Parse(nil, []string{`RAFTLOOKUPD_LOG_PREFIX="[x] "`, `RAFTLOOKUPD_RAFT_TIMEOUT='1s'`}, io.Discard)
	if _, err := Parse([]string{"-config=~/none"}, nil, io.Discard); err == nil ||
		!strings.HasPrefix(err.Error(), "-config: ~ is not expanded here: write ") {
		t.Errorf("-config: %v", err)
	}
	if c, err := Parse(nil, []string{`RAFTLOOKUPD_CONFIG="` + file(t, "max_topics = 7") + `"`},
		io.Discard); err != nil || c.Security.MaxTopics != 7 || len(c.Log.Warnings) != 1 {
		t.Errorf("RAFTLOOKUPD_CONFIG: %v, %q", err, c.Log.Warnings)
	}
	if err != nil || c.Log.Prefix != "[x] " || c.RaftTimeout.String() != "1s" || len(c.Log.Warnings) != 2 {
		t.Errorf("%+v, %v", c, err)
	}
}

// An existing data path is used unchanged even if its name looks like a quoting mistake, so that
// its data is not lost.
func TestExistingPathsAreUsedAsIs(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, path := range []string{"~/lookup", `"/data"`, "blank ", "$HOME"} {
		if err := os.MkdirAll(path, 0o700); err != nil {
			t.Fatal(err)
		}
		if c, err := Parse([]string{"-data-path", path}, nil, io.Discard); err != nil || c.DataPath != path {
			t.Errorf("%s: %s, %v", path, c.DataPath, err)
		}
	}
	if _, err := os.Stat(filepath.Join("~", "lookup")); err != nil {
		t.Error(err)
	}
}

func TestStrayArguments(t *testing.T) {
	for _, c := range []struct {
		args []string
		warn string
	}{
		{[]string{"-http-address=:1", "--verbose", "false"}, "--verbose: write --verbose=false"},
		{[]string{"-http-address=:1", "run", ">/dev/null"}, `["run" ">/dev/null"]`},
		{[]string{"-http-address=:1", ""}, `[""]`},
		{[]string{"", "-http-address=:1"}, `[""]`},
		{[]string{"/usr/bin/nsqlookupd", "-http-address=:1", "x"}, `["x"]`},
		{[]string{"raftlookupd", "--", "-http-address=:1", "x"}, `["x"]`},
		{[]string{"-data-path=/data", "/nsqlookupd", "-http-address=:1", "x"}, `["x"]`},
		{[]string{"-log-level=info", "x", "-http-address=:1"}, `["x"]`},
		{[]string{"-http-address=:1", "-config=", "/x.cfg"}, `["/x.cfg"]`},
		{[]string{"-http-address=:1", "-tcp-address="}, "-tcp-address: is empty"},
		{[]string{"-http-address=:1", "-reader="}, "-reader: is empty"},
	} {
		got, err := Parse(c.args, nil, io.Discard)
		if err != nil || got.HTTPAddress != ":1" || got.TCPAddress != "0.0.0.0:4160" ||
			len(got.Log.Warnings) != 1 || !strings.Contains(got.Log.Warnings[0], c.warn) {
			t.Errorf("%q: %v, warnings %q", c.args, err, got.Log.Warnings)
		}
	}
	got, err := Parse([]string{"-reader", "false", "-tls-cert=c", "-tls-key=k", "-tls-required",
		"all", "-max-topics=5"}, nil, io.Discard)
	if err != nil || got.Reader || got.Security.Required != "all" || got.Security.MaxTopics != 5 {
		t.Errorf("words that are values: %+v, %v", got, err)
	}
}

func TestTypographicQuotesAreNamed(t *testing.T) {
	c, err := Parse([]string{"-join=“a,b”"}, nil, io.Discard)
	if got := strings.Join(c.Log.Warnings, ";"); err != nil || !strings.Contains(got, "typographic quotes") {
		t.Errorf("warnings %q, error %v", got, err)
	}
}
