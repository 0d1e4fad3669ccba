package auth

import (
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/files/reload"
	"github.com/raftlookupd/raftlookupd/internal/lib/files/textfile"
)

// These are the SHA-256 digests of "secret" and "old".
const rules = `
[[entry]]
name = "ci"
token_sha256 = "2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b"
may = ["read", "write"]
topics = ["ci-*", "shared"]

[[entry]]
name = "former"
token_sha256 = "cba06b5736faf67e54b07b561eae94395e774c517a7d910a54369e1263ccfbd4"
may = ["admin"]
not_after = 2020-01-01

[[entry]]
name = "operators"
certificate = "admin"
may = ["read", "write", "admin", "debug"]

[[entry]]
name = "office"
network = "10.0.0.0/8"
may = ["read"]
topics = ["public"]

[[entry]]
name = "anonymous"
may = ["debug"]
`

func open(t *testing.T, text string) (*File, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "auth.toml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return f, path
}

func TestPermissions(t *testing.T) {
	f, _ := open(t, rules)
	admin := &x509.Certificate{Subject: pkix.Name{CommonName: "admin"}}
	bySAN := &x509.Certificate{DNSNames: []string{"x", "admin"}}
	office := netip.MustParseAddr("::ffff:10.1.2.3")
	for name, c := range map[string]struct {
		who        Credentials
		permission string
		topics     []string
		want       string // substring of the error, or "" if allowed
		forbidden  bool
	}{
		"token":             {Credentials{Token: "secret"}, Read, nil, "", false},
		"token, its topics": {Credentials{Token: "secret"}, Write, []string{"ci-1", "shared"}, "", false},
		"token, another topic": {Credentials{Token: "secret"}, Write, []string{"ci-1", "other"},
			`token "ci" is not allowed to write topic other`, true},
		"token, another permission": {Credentials{Token: "secret"}, Admin, nil,
			`token "ci" lacks the admin permission`, true},
		"token and network": {Credentials{Token: "secret", Address: office}, Read,
			[]string{"public"}, "", false},
		"the network may only read": {Credentials{Token: "secret", Address: office}, Write,
			[]string{"public"}, "is not allowed to write topic public", true},
		"unknown token": {Credentials{Token: "guess", Address: office}, Read,
			nil, "the token is unknown", false},
		"expired token":            {Credentials{Token: "old"}, Admin, nil, `token "former" has expired`, false},
		"certificate":              {Credentials{Certificate: admin}, Admin, nil, "", false},
		"certificate, by DNS name": {Credentials{Certificate: bySAN}, Write, []string{"any"}, "", false},
		"unknown certificate": {Credentials{Certificate: &x509.Certificate{}}, Read,
			nil, "Send a token", false},
		"certificate without an entry": {Credentials{
			Certificate: &x509.Certificate{Subject: pkix.Name{CommonName: "old"}},
		}, Read, nil, `a client with the unlisted certificate "old" lacks the`, false},
		"network": {Credentials{Address: office}, Read, []string{"public"}, "", false},
		"network, another topic": {Credentials{Address: office}, Read, []string{"other"},
			`network "office" is not allowed to read topic other`, true},
		"network and an unlisted certificate": {Credentials{
			Address:     office,
			Certificate: &x509.Certificate{Subject: pkix.Name{CommonName: "old"}},
		}, Read, []string{"other"}, `network "office" is not allowed`, true},
		"network, another permission": {Credentials{Address: office}, Write, nil, "Send a token", false},
		"token before network": {Credentials{Token: "secret", Address: office}, Admin, nil,
			`token "ci" lacks`, true},
		"certificate before network": {Credentials{Certificate: admin, Address: office}, "x", nil,
			`certificate "operators" lacks`, true},
		"another network": {Credentials{Address: netip.MustParseAddr("11.0.0.1")},
			Read, nil, "a client without a token lacks the", false},
		"anonymous may what it says":    {Credentials{}, Debug, nil, "", false},
		"the empty token is no token":   {Credentials{Token: ""}, Read, nil, "Send a token", false},
		"everyone may as anonymous may": {Credentials{Token: "secret"}, Debug, nil, "", false},
	} {
		caller, err := f.Identify(c.who, time.Now())
		if err == nil {
			err = caller.May(c.permission, c.topics...)
		}
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
		if errors.As(err, new(*ForbiddenError)) != c.forbidden {
			t.Errorf("%s: %T", name, err)
		}
	}
}

func TestNearMissesGrantNothing(t *testing.T) {
	f, _ := open(t, rules)
	digest := (*f.Current())[0].TokenSHA256
	others := []Credentials{
		{Certificate: &x509.Certificate{Subject: pkix.Name{CommonName: "ADMIN", Organization: []string{"admin"}}}},
		{Certificate: &x509.Certificate{Issuer: pkix.Name{CommonName: "admin"}}},
		{Address: netip.MustParseAddr("127.0.0.1")},
		{Address: netip.MustParseAddr("::10.1.2.3")},
	}
	for _, token := range []string{"secre", "secret2", "SECRET", "ci", "admin", digest} {
		others = append(others, Credentials{Token: token})
	}
	for _, name := range []string{"admi", "admin2", "sysadmin", "admin.example", "x.admin", "*", "operators", "ci"} {
		certificate := &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}}
		others = append(others, Credentials{Certificate: certificate})
	}
	for i, who := range others {
		if caller, _ := f.Identify(who, time.Now()); caller.Name() != Anonymous {
			t.Errorf("client %d passes for %s", i, caller)
		}
	}
	ci, _ := f.Identify(Credentials{Token: "secret"}, time.Now())
	for _, topic := range []string{"", "*", "ci", "CI-1", "xci-1", "share", "share?", "shared2", "shared#ephemeral"} {
		if ci.May(Read, topic) == nil || ci.May(Write, topic, "shared") == nil {
			t.Errorf("the token covers topic %q", topic)
		}
	}
	f, _ = open(t, strings.Replace(rules, digest, digest[:63]+"0", 1))
	if _, err := f.Identify(Credentials{Token: "secret"}, time.Now()); err == nil {
		t.Error("the end of the hash is ignored")
	}
}

// A certificate's name is compared as a whole, and neither side is a pattern.
func TestCertificateNamesHaveNoWildcards(t *testing.T) {
	names := strings.Fields("ops.example.com *.example.com * ops example.com a.ops.example.com ops.example.org")
	for _, listed := range names {
		f, _ := open(t, fmt.Sprintf("entry = [{name='a', may=['read'], certificate=%q}]", listed))
		for _, shown := range names {
			subject := pkix.Name{CommonName: shown}
			for _, c := range []*x509.Certificate{{DNSNames: []string{shown}}, {Subject: subject}} {
				caller, _ := f.Identify(Credentials{Certificate: c}, time.Now())
				if allowed := caller.May(Read) == nil; allowed != (shown == listed) {
					t.Errorf("%s passes for %s: %t", shown, listed, allowed)
				}
			}
		}
	}
}

func TestEveryKindOfEntryExpires(t *testing.T) {
	end := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	who := Credentials{Certificate: &x509.Certificate{DNSNames: []string{"a"}}, Address: netip.IPv6Loopback()}
	for _, entry := range []string{"name='a', certificate='a'", "name='a', network='::/0'", "name='anonymous'"} {
		f, _ := open(t, "entry = [{may=['read'], not_after=2030-01-01, "+entry+"}]")
		for now, want := range map[time.Time]bool{end: true, end.Add(1): false} {
			if caller, _ := f.Identify(who, now); (caller.May(Read) == nil) != want {
				t.Errorf("%s at %s: allowed = %t", entry, now, !want)
			}
		}
	}
}

// A script that hashes an unset variable must not grant that entry to everyone.
func TestHashOfTheEmptyToken(t *testing.T) {
	f, _ := open(t, fmt.Sprintf("[[entry]]\nname = 'a'\nmay = ['admin']\ntoken_sha256 = '%x'", sha256.Sum256(nil)))
	if caller, _ := f.Identify(Credentials{}, time.Now()); caller.May(Admin) == nil {
		t.Error("a client without a token is an admin")
	}
}

func TestNetworks(t *testing.T) {
	for network, address := range map[string]string{"fe80::/10": "fe80::1%eth0", "::ffff:10.0.0.0/104": "10.1.2.3"} {
		f, _ := open(t, strings.Replace(rules, "10.0.0.0/8", network, 1))
		if caller, _ := f.Identify(Credentials{Address: netip.MustParseAddr(address)},
			time.Now()); caller.Name() != "office" {
			t.Errorf("%s is not in %s", address, network)
		}
	}
}

// A list can be written as a single string, and surrounding whitespace is ignored.
func TestLists(t *testing.T) {
	f, _ := open(t,
		"\ufeff"+
			strings.NewReplacer(`"ci-*", "shared"`, `"ci-*, ab-* ", "[x, y]*, [(q]*"`, `"read", "write"`,
				`"read,write"`, `"ci"`, `" ci "`, "\n", "\r\n").Replace(rules))
	ci, err := f.Identify(Credentials{Token: "secret"}, time.Now())
	if err != nil || ci.Name() != "ci" {
		t.Fatal(ci, err)
	}
	for topic, want := range map[string]bool{
		"ci-1": true,
		"ab-1": true,
		"x1":   true,
		"y1":   true,
		"q1":   true,
		"ci":   false,
		"z":    false,
	} {
		if err := ci.May(Write, topic); (err == nil) != want {
			t.Errorf("%s: %v", topic, err)
		}
	}
}

func TestExpiredToken(t *testing.T) {
	f, _ := open(t, strings.Replace(rules, `topics = ["ci-*", "shared"]`, "not_after = 2030-01-01T12:00:00Z", 1))
	end := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	if _, err := f.Identify(Credentials{Token: "secret"}, end); err != nil {
		t.Errorf("at the token's expiry time: %v", err)
	}
	caller, err := f.Identify(Credentials{Token: "secret"}, end.Add(1))
	if err == nil || !strings.Contains(err.Error(), `token "ci" has expired`) {
		t.Errorf("after the token has expired: %v", err)
	}
	if caller.String() != "a client with an unknown or expired token" || caller.May(Debug) == nil {
		t.Errorf("the caller is %s, and its use of the anonymous entry returns %v", caller, caller.May(Debug))
	}
}

// A time without a zone is in UTC, so that a token expires at the same moment on all replicas.
func TestTimeWithoutAZone(t *testing.T) {
	want := time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC)
	for _, text := range []string{"2030-01-02", "2030-01-02T00:00:00", "2030-01-02T05:00:00+05:00",
		`"2030-01-02T05:00:00+05:00"`} {
		f, _ := open(t, strings.Replace(rules, "2020-01-01", text, 1))
		if end := (*f.Current())[1].NotAfter; !end.Equal(want) {
			t.Errorf("%s is %s", text, end)
		}
	}
	var m Moment
	// Simulate a machine east of UTC.
	if err := m.UnmarshalTOML(time.Date(2030, 1, 2, 0, 0, 0, 0, time.FixedZone("date-local", 5*3600))); err != nil ||
		!m.Equal(want) {
		t.Error(m, err)
	}
}

func TestScopeEqual(t *testing.T) {
	scopeOf := func(may string, topics ...string) Scope {
		return Caller{entries: []*Entry{{May: []string{may}, Topics: topics}}}.Scope(Read)
	}
	scopes := func() []Scope {
		return []Scope{scopeOf(Read), scopeOf(Write), scopeOf(Read, "a"), scopeOf(Read, "b"), scopeOf(Read, "a", "b")}
	}
	for i, a := range scopes() {
		for j, b := range scopes() {
			if got := a.Equal(b); got != (i == j) {
				t.Errorf("%+v.Equal(%+v) = %t", a, b, got)
			}
		}
	}
}

func TestVisible(t *testing.T) {
	f, _ := open(t, rules)
	ci, _ := f.Identify(Credentials{Token: "secret"}, time.Now())
	if see := ci.Visible(Read); see == nil || !see("ci-1") || see("public") {
		t.Error("the topics of the token are wrong")
	}
	admin, _ := f.Identify(Credentials{
		Certificate: &x509.Certificate{DNSNames: []string{"admin"}},
		Address:     netip.MustParseAddr("10.0.0.1"),
	}, time.Now())
	if admin.Visible(Read) != nil {
		t.Error("a network limits what a certificate may read")
	}
}

func TestBadFiles(t *testing.T) {
	for text, want := range map[string]string{
		"":         "no [[entry]]",
		"[[entry]": "expected",
		"[[entry]]\nname=\"a\"\nnot_after=\"tomorrow\"": "line 3 (last key \"entry.not_after\"): expected a time " +
			"such as 2027-12-31",
		"[[entry]]\nmay = [\"read\"]":     "entry 1: name is required",
		"[[entry]]\nname=\"a\"\nmay=[]\n": "may is empty",
		"[[entry]]\nname=\"a\"\nmay=[\"x\"]": "expected read, write, " +
			"admin or debug",
		"[[entry]]\nname=\"a\"\nmay=[\"read\"]\nnetwork=\"10\"":                        "must be in CIDR notation",
		"[[entry]]\nname=\"a\"\nmay=[\"read\"]\ntoken_sha256=\"ab\"":                   "64 hexadecimal digits",
		"[[entry]]\nname=\"a\"\nmay=[\"read\"]\ntoken=\"ab\"":                          "unknown key entry.token",
		"[[entry]]\nname=\"a\"\nmay=[\"read\"]":                                        "one of token_sha256",
		"[[entry]]\nname=\"anonymous\"\nmay=[\"read\"]\nnetwork=\"10.0.0.0/8\"":        "one of token_sha256",
		"[[entry]]\nname=\"anonymous\"\nmay=[\"read\"]\n[[entry]]\nname=\"anonymous\"": "two entries are named",
		"[[entry]]\nname=\"anonymous\"\nmay=[\"admin\"]\ntopics=[\"a\"]": "topics applies only to " +
			"read and write",
		"[[entry]]\nname=\"anonymous\"\nmay=[\"read\"]\ntopics=[\"[\"]": "invalid topic pattern",

		"[[entry]]\nname='a'\ncertificate='a'\nnetwork='::/0'":      "exactly one",
		"[[entry]]\nmay=['read', 'debug']\ntopics=['a']":            "topics applies only",
		"[[entry]]\nname='anonymous'\nmay=['read']\ntopics=[]":      "topics is empty",
		"[[entry]]\nname='a'\nmay=['read']\nnetwork='10.0.0.5/8'":   "10.0.0.5/32 for one host, or 10.0.0.0/8 for",
		"[[entry]]\nname='a'\nmay=['read']\nnetwork='fd00::5/64'":   "fd00::5/128 for one host, or fd00::/64 for",
		"[[entry]]\nname='a\"'":                                     "must not contain quotes",
		"[[entry]]\ntoken_sha256='" + strings.Repeat("a", 65) + "'": "64 hexadecimal digits",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// A file with 100,000 clients fits within the file size limit, and its memory use stays
// proportionate.
func TestManyClients(t *testing.T) {
	const share = 10 // Test a tenth of the clients and extrapolate, to save time.
	const clients, most = 100_000 / share, 150 << 20 / share
	var text strings.Builder
	for i := range clients {
		fmt.Fprintf(&text,
			"[[entry]]\nname = \"client-%d\"\ntoken_sha256 = \"%064x\"\nmay = [\"read\", \"write\"]\n"+
				"topics = [\"team-%d-*\", \"shared\"]\n\n", i, i, i)
	}
	if all := text.Len() * share; all > textfile.Large {
		t.Errorf("the file has %d bytes, which exceeds the size limit", all)
	}
	f, _ := open(t, text.String())
	if got := len(*f.Current()); got != clients {
		t.Errorf("%d entries", got)
	}
	text.Reset()
	runtime.GC()
	var m runtime.MemStats
	if runtime.ReadMemStats(&m); m.HeapAlloc > most {
		t.Errorf("the entries use %d MiB", m.HeapAlloc>>20)
	}
	runtime.KeepAlive(f)
}

func TestReload(t *testing.T) {
	f, path := open(t, rules)
	if changed, err := f.Reload(); changed || err != nil {
		t.Errorf("unchanged: %v, %v", changed, err)
	}
	if err := os.WriteFile(path, []byte("[[entry]]"), 0o600); err != nil {
		t.Fatal(err)
	}
	if changed, err := f.Reload(); changed || err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("broken: %v, %v", changed, err)
	}
	if _, err := f.Identify(Credentials{Token: "secret"}, time.Now()); err != nil {
		t.Errorf("the former rules are not in force: %v", err)
	}
	if err := os.WriteFile(path, []byte("[[entry]]\nname = \"anonymous\"\nmay = [\"read\"]"), 0o600); err != nil {
		t.Fatal(err)
	}
	if changed, err := f.Reload(); !changed || err != nil {
		t.Errorf("changed: %v, %v", changed, err)
	}
	if _, err := f.Identify(Credentials{Token: "secret"}, time.Now()); err == nil {
		t.Error("a removed token is still valid")
	}
}

func FuzzParse(f *testing.F) {
	f.Add(rules)
	f.Fuzz(func(t *testing.T, text string) {
		entries, err := Parse(text)
		if err != nil {
			return
		}
		file := &File{
			File: reload.File[[]Entry]{Path: os.DevNull, Parse: func(string) ([]Entry, error) { return entries, nil }},
		}
		if _, err := file.Reload(); err != nil {
			t.Fatal(err)
		}
		if caller, err := file.Identify(Credentials{Address: netip.MustParseAddr("10.0.0.1")}, time.Now()); err == nil {
			_ = caller.May(Read, "topic")
		}
	})
}

func TestPatternsThatMatchNothingWarnAndGrantNothing(t *testing.T) {
	for _, pattern := range []string{"{a,b,c}-*", "(a|b), b", "^b$", " ", "", ","} {
		entries, err := Parse(fmt.Sprintf("[[entry]]\nname = 'anonymous'\nmay = ['read']\ntopics = [%q]", pattern))
		if err != nil {
			t.Errorf("%q: %v", pattern, err)
			continue
		}
		if warnings := entries[0].Warnings(); len(warnings) != 1 {
			t.Errorf("%q: warnings %q", pattern, warnings)
		}
		if err := (Caller{entries: []*Entry{&entries[0]}}).May(Read, "b"); err == nil {
			t.Errorf("%q grants topic b", pattern)
		}
	}
}

func TestKeysThatDifferInCaseAreRejected(t *testing.T) {
	const entry = "[[entry]]\nname = 'anonymous'\nmay = ['read']\n"
	capitalized := strings.Replace(entry, "entry", "Entry", 1)
	for text, want := range map[string]string{
		entry + capitalized:       "line 4: entry and Entry differ only in case",
		entry + "May = ['write']": "line 4: may and May differ only in case",
		capitalized:               "",
		entry + "[[entry]]\nName = 'b'\nNetwork = '::/0'\nMay = ['read']": "",
	} {
		if _, err := Parse(text); (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s\n%v, want %q", text, err, want)
		}
	}
}

func TestChecksum(t *testing.T) {
	checksum := func(text string) string {
		f, _ := open(t, text)
		return f.Checksum()
	}
	want := checksum(rules)
	if !strings.HasPrefix(want, "00cf0387ddbcefb5") {
		t.Errorf("the checksum is %s, so it differs from that of earlier releases", want)
	}
	first, rest, _ := strings.Cut(rules, "\n\n")
	if checksum(rest+first) != want || checksum(rest) == want {
		t.Error("the checksum must depend on the entries, but not on their order")
	}
	for _, c := range []struct {
		old, new string
		same     bool
	}{
		{"\n", "\r\n", true},
		{"[[entry]]", "# a comment\n[[entry]]", true},
		{`["read", "write"]`, `["write, read", 'read']`, true},
		{`"ci-*", "shared"`, `"shared", "ci-*"`, true},
		{"2bb80d", "2BB80D", true},
		{"2020-01-01", "2020-01-01T01:00:00+01:00", true},
		{`"ci"`, `"cd"`, false},
		{"2bb80d", "3bb80d", false},
		{`certificate = "admin"`, `certificate = "root"`, false},
		{"10.0.0.0/8", "10.0.0.0/9", false},
		{`["read", "write"]`, `["read"]`, false},
		{`"ci-*", "shared"`, `"ci-*"`, false},
		{"2020-01-01", "2020-01-02", false},
	} {
		if same := checksum(strings.ReplaceAll(rules, c.old, c.new)) == want; same != c.same {
			t.Errorf("with %q for %q, the checksum is the same: %t", c.new, c.old, same)
		}
	}
}
