package config

import (
	"io"
	"runtime"
	"strings"
	"testing"
)

func TestInvalidTOML(t *testing.T) {
	for text, want := range map[string]string{
		"tcp_address = 127.0.0.1:4160 # x\n": "" +
			`line 1: TOML needs quotes around this value: write tcp_address = "127.0.0.1:4160"`,
		"# x\nlog_level = info": "" +
			`line 2: TOML needs quotes around this value: write log_level = "info"`,
		"---\ntcp_address: 127.0.0.1:4160": "" +
			`line 2: this looks like YAML, but the file must be TOML: write tcp_address = "127.0.0.1:4160"`,
		"register_window: 5": "" +
			`this looks like YAML, but the file must be TOML: write register_window = 5`,
		"{\n  \"tcp_address\": \"127.0.0.1:4160\",\n}": "" +
			`line 2: this looks like JSON, but the file must be TOML: write tcp_address = "127.0.0.1:4160"`,
		`{"log-level":"info"}`: "" +
			`line 1: this looks like JSON, but the file must be TOML: write log_level = "info"`,
		"--tcp-address 127.0.0.1:4160": "" +
			`invalid TOML: write tcp_address = "127.0.0.1:4160"`,
		"log_level = \"info\"\nlog_level = \"warn\"": "" +
			`line 2: invalid TOML: Key 'log_level' has already been defined`,
		"log_level\u00a0= \"info\"": "" +
			`the line contains a no-break space: write log_level = "info"`,
		"log_level = “info”": "" +
			`the line contains typographic quotes: write log_level = "info"`,
		"; x": "line 1: invalid TOML: ",
		"log_prefix = \"\"\"\ntcp_address = \"x\"\n": "invalid TOML: ",
		"a = " + strings.Repeat("[", 50) +
			strings.Repeat("]", 50): "line 1: tables or arrays are nested too deeply",
	} {
		path := file(t, text)
		_, err := Parse([]string{"-config", path}, nil, io.Discard)
		if err == nil || !strings.HasPrefix(err.Error(), path+", line ") ||
			!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%.60s: %v, want %s", text, err, want)
		}
	}
}

// TestFilesOfOtherEditors reads files in the formats that Windows editors save.
func TestFilesOfOtherEditors(t *testing.T) {
	for _, text := range []string{"\xef\xbb\xbflog_level = \"warn\"\r\n",
		"\xff\xfel\x00o\x00g\x00_\x00l\x00e\x00v\x00e\x00l\x00=\x00'\x00w\x00a\x00r\x00n\x00'\x00"} {
		if c, err := Parse([]string{"-config", file(t, text)}, nil, io.Discard); err != nil ||
			c.Log.Level != "warn" || len(c.Log.Warnings) > 0 {
			t.Errorf("%q: %s, %v, %q", text, c.Log.Level, err, c.Log.Warnings)
		}
	}
}

// TestNestedKeysTakeNoMemory reads deeply nested files, which would take hundreds of megabytes if
// they were passed directly to package toml.
func TestNestedKeysTakeNoMemory(t *testing.T) {
	for name, text := range map[string]string{
		"key":   strings.Repeat("a.", 10_000) + "a = 1",
		"table": "[" + strings.Repeat("a.", 10_000) + "a]",
		"value": "join = " + strings.Repeat("{a=", 5_000) + "1" + strings.Repeat("}", 5_000),
	} {
		path := file(t, text)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Parse([]string{"-config", path}, nil, io.Discard)
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; err == nil || took > 4<<20 {
			t.Errorf("%s: took %d bytes, error %v", name, took, err)
		}
	}
}

// TestMessagesUseTheFormOfTheSource passes the same invalid setting as a flag, an environment
// variable and a configuration key. The error must name the settings in the form that was used.
func TestMessagesUseTheFormOfTheSource(t *testing.T) {
	const tail = " must be below "
	path := file(t, "isolation_timeout = \"2m\"")
	for _, c := range []struct {
		args, env []string
		want      string
	}{
		{
			args: []string{"--isolation-timeout=2m"},
			want: "--isolation-timeout:" + tail + "-replica-grace (1m0s), not 2m0s",
		},
		{
			env:  []string{"RAFTLOOKUPD_ISOLATION_TIMEOUT=2m"},
			want: "RAFTLOOKUPD_ISOLATION_TIMEOUT:" + tail + "RAFTLOOKUPD_REPLICA_GRACE (1m0s), not 2m0s",
		},
		{
			args: []string{"-config=" + path},
			want: path + ", line 1: isolation_timeout:" + tail + "replica_grace (1m0s), not 2m0s",
		},
		{
			args: []string{"-config=" + path, "-replica-grace=50s"},
			want: path + ", line 1: isolation_timeout:" + tail + "-replica-grace (50s), not 2m0s",
		},
		{
			args: []string{"-log-level= -tcp-address"},
			want: `-log-level: must be one of debug, info, warn, error, fatal, not "-tcp-address"`,
		},
	} {
		if _, err := Parse(c.args, c.env, io.Discard); err == nil || err.Error() != c.want {
			t.Errorf("%v, want %s", err, c.want)
		}
	}
}
