package ctl

import (
	"fmt"
	"strings"
	"testing"
)

func TestTLSStatus(t *testing.T) {
	const ready = `"cluster_tls":{"mode":"prefer","certificate":"c","issuer":"ca",` +
		`"not_after":"2024-03-20T12:00:00Z","plain":%s},` +
		`"client_tls":{"enabled":true,"observed_ms":100000}`
	member := func(name, rest string) string {
		return `{"name":"` + name + `","id":"` + name +
			`","role":"voter","alive":true,"health":"healthy","applied_index":9,` + rest + `}`
	}
	with := func(plain string) string { return strings.Replace(ready, "%s", plain, 1) }
	for name, c := range map[string]struct {
		r2   string
		want string
	}{
		"ready": {with("0"), "\nIt is safe to require TLS.\n"},
		"off": {`"cluster_tls":{"mode":"off","plain":1}`,
			"\nNot yet safe to require TLS:\n  r2: start it with -cluster-tls=prefer\n"},
		"cut off": {`"alive":false,"health":"gone","cluster_tls":{"mode":"off"}`,
			"\n  r2: start it with -cluster-tls=prefer\n"},
		"late": {`"applied_index":0`,
			"\nNot yet safe to require TLS:\n  r2: retry: it did not respond in time\n"},
		"dead": {`"alive":false,"health":"gone"`,
			"\nNot yet safe to require TLS:\n  r2: bring it back up: gone\n"},
		"expired":  {strings.Replace(with("0"), "2024-03", "2024-01", 1), "\n  r2: renew its certificate\n"},
		"valid CA": {with(`0,"expiring_ca":"root"`), "\nIt is safe to require TLS.\n"},
		"expired CA": {strings.Replace(with(`0,"expiring_ca":"root"`), "2024-03", "2024-01", 1),
			"\n  r2: renew or replace its CA \"root\"\n"},
		"distrusted": {with("1"),
			"\n  r2: check its log: other replicas reject its certificate, or it rejects theirs\n"},
		"no member": {`"role":"none"`, "\nIt is safe to require TLS.\n"},
	} {
		plain := "0"
		if name == "off" || name == "older" {
			plain = "1" // the connection to r2
		}
		s := serve(t, routes{
			"GET /cluster/status": diagnosed(`{"name":"r1","id":"r1","role":"voter","members":[` +
				member("r1", with(plain)) + "," + member("r2", c.r2) + `]}`),
		})
		if r := lookupctl(t, s, "tls", "status"); r.code != 0 || !strings.HasSuffix(r.stdout.String(), c.want) {
			t.Errorf("%s: exit code %d, %s\n%s", name, r.code, r.stderr.String(), r.stdout.String())
		}
		r := lookupctl(t, s, "members")
		if !strings.Contains(r.stdout.String(), "r1's certificate for other replicas") ||
			!strings.Contains(r.stdout.String(), ": `lookupctl tls renew`") {
			t.Errorf("%s: no warning 20 days before expiry:\n%s", name, r.stdout.String())
		}
	}
}

func TestTLSStatusChecksClients(t *testing.T) {
	const (
		quiet    = `{"enabled":true,"observed_ms":100000}`
		started  = `{"enabled":true,"observed_ms":20500}`
		required = `{"enabled":true,"required":true,"observed_ms":1}`
		absent   = `{}`
		nsqadmin = `{"enabled":true,"observed_ms":100000,"plain_clients":[` +
			`{"address":"10.0.0.8","user_agent":"Go-http-client/1.1","path":"/nodes","follows_redirect":true}]}`
	)
	plain := func(agoMS int) string {
		return fmt.Sprintf(`{"enabled":true,"observed_ms":9000000,"plain_clients":[`+
			`{"address":"10.0.0.9","user_agent":"curl/8","path":"/lookup","ago_ms":%d}]}`, agoMS)
	}
	member := func(name, clientTLS string) string {
		return fmt.Sprintf(`{"name":%q,"role":"voter","alive":true,"applied_index":9,"client_tls":%s,`+
			`"cluster_tls":{"mode":"prefer","not_after":"2100-01-01T00:00:00Z"}}`, name, clientTLS)
	}
	const onlyWithCA = "only if the listed clients trust the CA"
	for _, c := range []struct {
		name, r1, r2, since string
		safe                bool
		want                string
	}{
		{"no plain client", quiet, quiet, "10m", true, "\nIt is safe to require TLS.\n"},
		{"the table of replicas", quiet, quiet, "10m", true, "\nr2 "},
		{"nsqds are not listed", quiet, quiet, "10m", true, "Before you set -tls-required"},
		{"what a client needs", quiet, plain(5000), "10m", false, "give them the CA and https:// addresses"},
		{"what nsqadmin needs", nsqadmin, plain(5000), "10m", false, "nsqadmin is the exception"},
		{"a client of another replica", quiet, plain(5000), "10m", false, "10.0.0.9      curl/8      /lookup"},
		{"a client of both", plain(9000), plain(5000), "10m", false, "10.0.0.9"},
		{"a client that follows the redirect", nsqadmin, quiet, "10m", false, onlyWithCA},
		{"both kinds of client", nsqadmin, plain(5000), "10m", false, "the CA, https://"},
		{"a client that has moved", quiet, plain(3_600_000), "10m", true, "It is safe"},
		{"a longer window", quiet, plain(3_600_000), "2h", false, "Not yet safe to set -tls-required"},
		{"a replica that just started", quiet, started, "10m", false, "r2: retry in 1m0s"},
		{"a shorter window", quiet, started, "10s", true, "It is safe"},
		{"TLS is already required", required, required, "10m", true, "It is safe"},
		{"a replica without a certificate", quiet, absent, "10m", false, "r2: it does not report its clients"},
		{"TLS only between replicas", absent, absent, "10m", true, "It is safe to set -cluster-tls=require."},
		{"clients are not judged", absent, absent, "10m", true, "Only -cluster-tls was checked."},
		{"mTLS need not wait", quiet, started, "10m", false, "-cluster-tls=require can be set now"},
	} {
		t.Run(c.name, func(t *testing.T) {
			status := `{"name":"r1","id":"r1","role":"voter","members":[` +
				member("r1", c.r1) + "," + member("r2", c.r2) + `]}`
			s := serve(t, routes{"GET /cluster/status": ok(status)})
			r := lookupctl(t, s, "tls", "status", "--since", c.since)
			if r.code != 0 || strings.Count(r.stdout.String(), c.want) != 1 {
				t.Errorf("exit code %d, want %q once:\n%s%s", r.code, c.want, r.stdout.String(), r.stderr.String())
			}
			r = lookupctl(t, s, "-o", "json", "tls", "status", "--since", c.since)
			want := fmt.Sprintf(`{"safe":%t,"cluster_safe":true,"safe_with_ca":%t,`,
				c.safe, c.safe || c.want == onlyWithCA)
			if !strings.HasPrefix(r.stdout.String(), want) {
				t.Errorf("got %s, want %s", r.stdout.String(), want)
			}
		})
	}
}
