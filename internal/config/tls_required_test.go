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
		"":                                {"false", ""},
		"-tls-required":                   {"true", ""},
		"-tls-required all":               {"all", "-tls-required: write -tls-required=all"},
		"-tls-required=all":               {"all", ""},
		"-tls-client-auth-policy=request": {"false", ""},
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

// As a separate word that is ignored, it would leave the flag at true.
func TestTCPHTTPSIsRejected(t *testing.T) {
	for _, args := range []string{"-tls-required=tcp-https", "-tls-required tcp-https", "--tls-required TCP-HTTPS"} {
		_, err := Parse(strings.Fields("-tls-cert=c -tls-key=k "+args), nil, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "true, false or all") {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func TestRequiredClientCertificatesNeedAChoice(t *testing.T) {
	for _, policy := range []string{"require", "require-verify"} {
		_, err := Parse([]string{"-tls-cert=c", "-tls-key=k", "-tls-root-ca-file=ca"},
			[]string{"RAFTLOOKUPD_TLS_CLIENT_AUTH_POLICY=" + policy}, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "set RAFTLOOKUPD_TLS_REQUIRED=true if") {
			t.Errorf("%s: %v", policy, err)
		}
	}
}

func TestVerifyingClientsNeedsACA(t *testing.T) {
	for policy, rejected := range map[string]bool{"require-verify": true, "require": false} {
		_, err := Parse([]string{"-tls-cert=c", "-tls-key=k", "-tls-required", "-tls-client-auth-policy=" + policy},
			nil, io.Discard)
		if (err != nil) != rejected || (rejected && !strings.Contains(err.Error(), "needs -tls-root-ca-file")) {
			t.Errorf("%s: %v", policy, err)
		}
	}
}

func TestTLSExemptNsqd(t *testing.T) {
	for args, conflict := range map[string]string{
		"":                                "",
		"-tls-required":                   "",
		"-tls-client-auth-policy=request": "",
		"-tls-required=all":               "-tls-required=all forbids",
		"-tls-client-auth-policy=require -tls-required":              "=require forbids",
		"-tls-client-auth-policy=require-verify -tls-required=false": "=require-verify forbids",
	} {
		flags := append(strings.Fields(args), "-tls-cert=c", "-tls-key=k", "-tls-root-ca-file=ca")
		if c, err := Parse(flags, nil, io.Discard); err != nil || c.Security.ExemptsNsqd() != (conflict == "") {
			t.Errorf("%q by default: %t, %v", args, c.Security.ExemptsNsqd(), err)
		}
		c, err := Parse(flags, []string{"RAFTLOOKUPD_TLS_EXEMPT_NSQD=true"}, io.Discard)
		if conflict == "" && (err != nil || !c.Security.ExemptsNsqd()) {
			t.Errorf("%q: %t, %v", args, c.Security.ExemptsNsqd(), err)
		}
		if conflict != "" && (err == nil || !strings.Contains(err.Error(), conflict)) {
			t.Errorf("%q: got %v, want %q", args, err, conflict)
		}
		for _, auto := range []string{"-tls-exempt-nsqd=auto", "-tls-exempt-nsqd AUTO"} {
			c, err := Parse(append(strings.Fields(auto), flags...), nil, io.Discard)
			if err != nil || c.Security.ExemptsNsqd() != (conflict == "") {
				t.Errorf("%q with %s: %t, %v", args, auto, c.Security.ExemptsNsqd(), err)
			}
		}
	}
	if c, err := Parse([]string{"-tls-exempt-nsqd", "-tls-cert=c", "-tls-key=k"}, nil, io.Discard); err != nil ||
		c.Security.ExemptNsqd != "true" {
		t.Errorf("without a value: %q, %v", c.Security.ExemptNsqd, err)
	}
	if _, err := Parse([]string{"-tls-exempt-nsqd=all"}, nil, io.Discard); err == nil {
		t.Error("an unknown value was accepted")
	}
}

func TestSeparateWordTurnsOffOnlyTheExemption(t *testing.T) {
	for word, want := range map[string]string{
		"off": "false",
		"No":  "false",
		"0":   "false",
		"f":   "false",
		"on":  "true",
		"1":   "true",
		"":    "true",
	} {
		args := []string{"-tls-exempt-nsqd", word, "-tls-required", word, "-tls-cert=c", "-tls-key=k"}
		c, err := Parse(args, nil, io.Discard)
		if err != nil || c.Security.ExemptNsqd != want || c.Security.Required != "true" {
			t.Errorf("%q: exempt is %q, required is %q, error %v",
				word, c.Security.ExemptNsqd, c.Security.Required, err)
		}
	}
}
