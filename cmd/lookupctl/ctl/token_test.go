package ctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTokenCommandsSayWhatAnAuthFileDoesNotDo(t *testing.T) {
	r := today().do(t, "token", "create", "ci")
	if !strings.Contains(r.stderr.String(), `"anonymous"`) || strings.Contains(r.stdout.String(), "anonymous") {
		t.Errorf("stdout:\n%s\nstderr:\n%s", &r.stdout, &r.stderr)
	}
	if !strings.Contains(r.stderr.String(), "first line is the token") || !strings.HasPrefix(r.stdout.String(), "rl_") {
		t.Errorf("stdout:\n%s\nstderr:\n%s", &r.stdout, &r.stderr)
	}
	if r := today().do(t, "token", "--help"); !strings.Contains(r.stdout.String(), "not the nsqds") {
		t.Error(&r.stdout)
	}
}

func TestTokenForListsOfPatterns(t *testing.T) {
	r := today().do(t, "token", "create", "ci", "--may", "read, write", "--topics", "ci-*, ab-*")
	_, entry, _ := strings.Cut(r.stdout.String(), "\n\n")
	if r.code != 0 || !strings.Contains(entry, `may = ["read", "write"]`) ||
		!strings.Contains(entry, `topics = ["ci-*", "ab-*"]`) {
		t.Errorf("exit code %d, %s\n%s", r.code, r.stderr.String(), r.stdout.String())
	}
	path := filepath.Join(t.TempDir(), "auth.toml")
	for text, want := range map[string]string{
		"\ufeff" + entry: "ci-* ab-*",
		strings.Replace(entry, "ci-*", "{ci,x}", 1): "can never match",
		entry + "topic = 1":                         path + ": line 6: unknown key entry.topic",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if r := today().do(t, "token", "list", path); !strings.Contains(r.stdout.String()+r.stderr.String(), want) {
			t.Errorf("exit code %d, %s\n%s, want %s", r.code, r.stderr.String(), r.stdout.String(), want)
		}
	}
	if r := today().do(t, "token", "create", "ci", "--topics", "{ci,ab}-*"); r.code != 0 ||
		!strings.Contains(r.stderr.String(), `can never match`) {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
}

func TestTokenGrantsOnlyWhatWasAskedFor(t *testing.T) {
	for flags, want := range map[string]string{
		"":                        `may = ["read"]`,
		"--may write":             `may = ["write"]`,
		"--topics a --expires 1m": "may = [\"read\"]\ntopics = [\"a\"]\nnot_after = 2024-02-29T12:01:00Z",
		"--expires -1h":           "",
		"--may admin --topics a":  "",
	} {
		r := new(run).do(t, strings.Fields("token create ci "+flags)...)
		if (r.code != 0) != (want == "") || !strings.HasSuffix(strings.TrimSpace(r.stdout.String()), want) {
			t.Errorf("%q: exit code %d\n%s", flags, r.code, &r.stdout)
		}
	}
}
