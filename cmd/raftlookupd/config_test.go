package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// An expired certificate is only a warning, but an unreadable file is an error.
func TestShowConfig(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	then := time.Now().AddDate(-30, 0, 0)
	ca, _, err := certs.NewAuthority("ca", then)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue(certs.Leaf{Name: "r1", Hosts: []string{"127.0.0.1"}}, then)
	if err != nil {
		t.Fatal(err)
	}
	file := write("r.toml",
		[]byte("tls_cert = '"+write("cert", pair.Cert)+"'\ntls_key = '"+write("key", pair.Key)+"'\n"))
	var out, stderr strings.Builder
	if err := showConfig([]string{file}, nil, &out, &stderr); err != nil ||
		!strings.Contains(stderr.String(), "has expired") || !strings.Contains(out.String(), "\ntls_key = ") {
		t.Errorf("%v, %s\n%s", err, stderr.String(), out.String())
	}
	if strings.Contains(out.String(), "PRIVATE") {
		t.Error("the key is shown")
	}
	err = showConfig([]string{file, "-auth-file=" + filepath.Join(dir, "none")}, nil, &out, &stderr)
	if err == nil || errors.As(err, new(usageError)) || !strings.HasSuffix(err.Error(), "(-auth-file)") {
		t.Errorf("no auth file: %v", err)
	}
	if err := showConfig([]string{"-max-topic=1"}, nil, &out, &stderr); !errors.As(err, new(usageError)) {
		t.Errorf("a wrong flag: %v", err)
	}
	out.Reset()
	if err := showConfig([]string{"-h"}, nil, &out, &stderr); err != nil || out.String() != configHelp {
		t.Errorf("help: %v, %s", err, out.String())
	}
}
