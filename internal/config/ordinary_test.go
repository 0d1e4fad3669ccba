package config

import (
	"io"
	"os"
	"slices"
	"testing"
)

func TestLogPrefixKeepsTypographicQuotes(t *testing.T) {
	for value, want := range map[string]string{
		"«nsq» ":   "«nsq» ",
		"lookup» ": "lookup» ",
		"“nsq”":    "“nsq”",
		`"«nsq» "`: "«nsq» ",
	} {
		c, err := Parse(nil, []string{"RAFTLOOKUPD_LOG_PREFIX=" + value}, io.Discard)
		if err != nil || c.Log.Prefix != want || (value == want && len(c.Log.Warnings) > 0) {
			t.Errorf("%q: prefix %q, warnings %q, error %v", value, c.Log.Prefix, c.Log.Warnings, err)
		}
	}
}

// Parsing precedes the opening of the ports, so it must not touch a data path that may hang.
func TestOnlySuspectPathsAreLookedUp(t *testing.T) {
	p := newParser()
	var looked []string
	p.lstat = func(path string) (os.FileInfo, error) {
		looked = append(looked, path)
		return nil, nil
	}
	c, err := p.parse([]string{"-data-path=/mnt/data", `-auth-file="auth.toml"`}, nil, io.Discard)
	if err != nil || !slices.Equal(looked, []string{`"auth.toml"`}) || len(c.Log.Warnings) > 0 {
		t.Errorf("looked up %q, warnings %q, error %v", looked, c.Log.Warnings, err)
	}
}
