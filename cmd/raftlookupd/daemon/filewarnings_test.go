package daemon

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/files/reload"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

func TestFileWarningsAreLoggedOnce(t *testing.T) {
	c := testConfig(t, "r1")
	c.Security.AuthFile = filepath.Join(t.TempDir(), "auth.toml")
	write := func(topics string) {
		text := "[[entry]]\nname = 'anonymous'\nmay = ['read']\ntopics = [" + topics + "]"
		if err := os.WriteFile(c.Security.AuthFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("'{first}'")
	var log bytes.Buffer
	d := New(c, slog.New(slog.NewTextHandler(&log, nil)))
	if err := d.loadFiles(); err != nil {
		t.Fatal(err)
	}
	sources := d.withFileWarnings([]reload.Source{{Reload: d.auth.Reload}})
	write("'{first}', '{second}'")
	if _, err := sources[0].Reload(); err != nil {
		t.Fatal(err)
	}
	if strings.Count(log.String(), "{first}") != 1 || strings.Count(log.String(), "{second}") != 1 {
		t.Errorf("want one warning for each pattern:\n%s", log.String())
	}
}

func TestDamagedPartsOfTheClusterCertificatesAreRejected(t *testing.T) {
	c, files := testConfig(t, "r1"), certstest.New(t, "CA").Replica(t)
	c.ClusterTLS.Cert, c.ClusterTLS.Key, c.ClusterTLS.CA = files.Cert, files.Key, files.CA
	c.ClusterTLS.Mode = api.TLSRequire
	for _, file := range []string{files.Cert, files.CA} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		damaged := string(text) + "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
		if err := os.WriteFile(file, []byte(damaged), 0o600); err != nil {
			t.Fatal(err)
		}
		err = New(c, slog.New(slog.DiscardHandler)).loadFiles()
		if err == nil || !strings.Contains(err.Error(), file+": PEM block 2") {
			t.Errorf("the error does not name the block in %s: %v", file, err)
		}
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
