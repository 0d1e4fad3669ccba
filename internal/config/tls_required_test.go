package config

import (
	"io"
	"strings"
	"testing"
)

func TestTLSRequired(t *testing.T) {
	for args, want := range map[string]struct {
		required string
		warning  string
	}{
		"":                  {"false", ""},
		"-tls-required":     {"true", ""},
		"-tls-required all": {"all", "-tls-required: write -tls-required=all"},
		"-tls-required=all": {"all", ""},
		"-tls-required=TCP-HTTPS": {"tcp-https",
			"-tls-required: tcp-https redirects plain HTTP and also rejects every nsqd"},
		"-tls-client-auth-policy=request": {"false", ""},
		"-tls-client-auth-policy=require": {"true",
			"-tls-client-auth-policy: require also closes plain HTTP"},
		"-tls-client-auth-policy=require-verify": {"true",
			"-tls-client-auth-policy: require-verify also closes"},
		"-tls-client-auth-policy=require -tls-required=false": {"false", ""},
		"-tls-client-auth-policy=require -tls-required=all":   {"all", ""},
	} {
		c, err := Parse(append(strings.Fields(args), "-tls-cert=c", "-tls-key=k", "-tls-root-ca-file=ca"),
			nil, io.Discard)
		if got := strings.Join(c.Log.Warnings, "\n"); err != nil || c.Security.Required != want.required ||
			!strings.HasPrefix(got, want.warning) || want.warning == "" && got != "" {
			t.Errorf("%q: %s, %v, warnings %q", args, c.Security.Required, err, got)
		}
	}
	if _, err := Parse([]string{"-tls-client-auth-policy=require"}, nil, io.Discard); err == nil ||
		strings.Contains(err.Error(), "tls-required") {
		t.Errorf("a policy without a certificate: %v", err)
	}
}
