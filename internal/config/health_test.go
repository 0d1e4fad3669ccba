package config

import (
	"errors"
	"flag"
	"strings"
	"testing"
)

func TestParseHealth(t *testing.T) {
	path := file(t, "http_address = \"127.0.0.1:3\"\nno_such_key = 1")
	for _, c := range []struct {
		args, env, want string
	}{
		{"", "", "http://127.0.0.1:4161/readyz"},
		{"h:1", "RAFTLOOKUPD_HTTP_ADDRESS=:2", "http://h:1/readyz"},
		{"h", "", "http://h:4161/readyz"},
		{":1", "", "http://127.0.0.1:1/readyz"},
		{"::1", "", "http://[::1]:4161/readyz"},
		{"[fe80::2]:1", "", "http://[fe80::2]:1/readyz"},
		{"http://h:1", "", "http://h:1/readyz"},
		{"http://h:1/", "", "http://h:1/readyz"},
		{"https://h:1/livez", "", "https://h:1/livez"},
		{"/livez", "", "http://127.0.0.1:4161/livez"},
		{"/livez", `RAFTLOOKUPD_HTTP_ADDRESS=127.0.0.1:3`, "http://127.0.0.1:3/livez"},
		{"-http-address=0.0.0.0:1", "RAFTLOOKUPD_HTTP_ADDRESS=:2", "http://127.0.0.1:1/readyz"},
		{"--http-address [::]:1 -data-path /x -commit-timeout bad", "", "http://[::1]:1/readyz"},
		{"-config=" + path, "RAFTLOOKUPD_HTTP_ADDRESS=10.0.0.1:2", "http://10.0.0.1:2/readyz"},
		{"-config=" + path, "RAFTLOOKUPD_HTTP_ADDRESS=", "http://127.0.0.1:3/readyz"},
		{"", "RAFTLOOKUPD_CONFIG=" + path, "http://127.0.0.1:3/readyz"},
		{"-http-address=:5 -config=/none", "", "http://127.0.0.1:5/readyz"},
		{"", "RAFTLOOKUPD_NO_SUCH=1", "http://127.0.0.1:4161/readyz"},
		{"", `RAFTLOOKUPD_HTTP_ADDRESS="127.0.0.1:3"`, "http://127.0.0.1:3/readyz"},
		{"", `RAFTLOOKUPD_CONFIG="` + path + `"`, "http://127.0.0.1:3/readyz"},
	} {
		got, err := ParseHealth(strings.Fields(c.args), []string{c.env})
		if got.URL != c.want || err != nil ||
			got.Given != (c.args != "" && c.args != "/livez" || strings.Contains(c.want, ":3/")) {
			t.Errorf("%s, %s: %+v, %v; want %s", c.args, c.env, got, err, c.want)
		}
	}
	for args, want := range map[string]string{
		"-token-file -config=a": "followed by the flag",
		"a b":                   "second address",
		"-no-such":              "no-such",
		"-http-address=:0":      "picks a free port",
		"h:1:2":                 "not an address",
		"h:none":                "not an address",
		"-config=/none":         "/none",
	} {
		if h, err := ParseHealth(strings.Fields(args), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %+v, %v; want an error with %q", args, h, err, want)
		}
	}
	if _, err := ParseHealth([]string{"-h"}, nil); !errors.Is(err, flag.ErrHelp) {
		t.Errorf("-h: %v", err)
	}
}

// The health check reads its TLS settings from the same sources as the daemon.
func TestHealthOverTLS(t *testing.T) {
	path := file(t, "tls_root_ca_file = \"ca-in-file\"\ntls_cert = \"cert-in-file\"\ntls_key = \"key\"")
	got, err := ParseHealth([]string{"-config", path, "-tls-root-ca-file=ca", "-token-file=t", "https://h:1/info"},
		[]string{"RAFTLOOKUPD_TLS_CERT=cert"})
	if want := (Health{
		URL:       "https://h:1/info",
		Given:     true,
		CA:        "ca",
		Cert:      "cert",
		Key:       "key",
		TokenFile: "t",
	}); got != want || err != nil {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
}
