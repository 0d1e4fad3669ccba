package networks

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/raftlookupd/raftlookupd/fsm"
)

const example = `
["10.1.0.0/16"]
zone = "a"
region = "eu"

["10.2.0.0/16"]
zone = "b"
region = "eu"

["10.9.0.0/16"]
zone = "a"
region = "us"

["10.0.0.0/8"] # an exception from the next one

["0.0.0.0/0"]
["0.0.0.0/0".addresses]
"10.1.0.5:4150" = "nsq.example.com:14150"
"10.1.0.5:4151" = "nsq.example.com:14151"
"10.2.0.6" = "nsq6.example.com"
"fd00::7" = "[2001:db8::7]"
"[fd00::8]:4150" = "[2001:db8::7]:24150"
`

// open writes text to a networks file, opens it, and also returns its path.
func open(t *testing.T, text string) (*File, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "networks.toml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return f, path
}

func TestErrorsNameTheLine(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{
			"\n[\"10.0.0.0\"]",
			`line 2: "10.0.0.0" is not a network: use CIDR notation, such as 10.0.0.0/8 or 10.1.2.3/32`,
		},
		{"# \"10.0.0.1/8\"\n[\"10.0.0.1/8\"]", "line 2: 10.0.0.1/8 has host bits set: use 10.0.0.0/8"},
		{"[\"::ffff:10.0.0.0/95\"]", `line 1: "::ffff:10.0.0.0/95" is not a network`},
		{
			"[\"10.0.0.0/8\"]\nzone = \"a\"\nzones = \"b\"",
			"line 3: unknown key zones: expected zone, region or addresses",
		},
		{"[\"10.0.0.0/8\"]\nzone = 1", "line 2"},
		{"[\"10.0.0.0/8\"]\n[\"10.0.0.0/8\"]", "line 2"},
		{"zone = \"a\"", "line 1"},
		{
			"[\"::/0\".addresses]\n\"a:1\" = \"b\"",
			`line 2: expected "host:port" = "host:port", or "host" = "host" to keep the ports, but got "a:1" = "b"`,
		},
		{"[\"::/0\".addresses]\n\"a\" = \"b:1\"", "line 2: expected"},
		{"[\"::/0\".addresses]\n\"a:0\" = \"b:1\"", "line 2: expected"},
		{"[\"::/0\".addresses]\n\"a:0\" = \"b:0\"", "line 2: expected"},
		{"[\"::/0\".addresses]\n\"a:1\" = \"b:65536\"", "line 2: expected"},
		{"[\"::/0\".addresses]\n\"\" = \"b\"", "line 2: expected"},
		{"[\"::/0\".addresses]\n\"a\" = \"http://b\"", "line 2: expected"},
		{"[\"::/0\".addresses]\n\"a\" = \"\"", "line 2: expected"},
		{"[\"::/0\"]\naddresses = {\"a:1\" = \"b:c:1\"}", "line 2: expected"},
		{
			"[\"::/0\".addresses]\n\"a:1\"=\"b:1\"\n\"a:2\"=\"c:1\"",
			"line 3: a maps to both b and c, but both ports of an nsqd must share one host",
		},
		{"[\"::/0\".addresses]\n\"a:1\"=\"b:1\"\n\"c:1\"=\"b:1\"", "line 3: a:1 and c:1 both map to b:1"},
	} {
		if networks, err := Parse(c.text); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s\n%v, %v; want %s", c.text, networks, err, c.want)
		}
	}
	_, err := Parse("[\"x\"]\nzones = \"\"\n[\"y\"]")
	if err == nil || strings.Count(err.Error(), "\n") != 2 ||
		strings.Index(err.Error(), "line 1") > strings.Index(err.Error(), "line 3") {
		t.Errorf("not all problems, or not in their order: %v", err)
	}
}

func TestFailedReloadKeepsPreviousNetworks(t *testing.T) {
	f, path := open(t, example)
	zone := func() string { return f.perspective(Client{Remote: "10.1.2.3:1"}).from.zone }
	for _, step := range []struct {
		text    string
		changed bool
		fails   bool
		zone    string
	}{{example, false, false, "a"}, {"[", false, true, "a"},
		{"\ufeff[\"10.1.0.0/16\"]\r\nzone = \"c\"", true, false, "c"},
		{"", false, true, "c"}, {"# none", false, true, "c"}, {"[\"::/0\"]", true, false, ""}} {
		if err := os.WriteFile(path, []byte(step.text), 0o600); err != nil {
			t.Fatal(err)
		}
		changed, err := f.Reload()
		if changed != step.changed || (err != nil) != step.fails || zone() != step.zone {
			t.Errorf("after %.20q: changed %v, %v, zone %q", step.text, changed, err, zone())
		}
		if err != nil && !strings.Contains(err.Error(), path) {
			t.Errorf("the error does not name the file: %v", err)
		}
		if step.text == "[" && !strings.Contains(fmt.Sprint(err), "line 1") {
			t.Errorf("the error does not name the line: %v", err)
		}
	}
	if _, err := Open(path + "x"); err == nil {
		t.Error("opening a missing file succeeded")
	}

	f, path = open(t, "") // An empty file is valid at startup, and until it has had networks.
	if err := os.WriteFile(path, []byte("# none"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Reload(); err != nil {
		t.Error(err)
	}
}

// find must agree with a brute-force search over all prefix lengths.
func TestSmallestNetwork(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		address := rapid.Custom(func(t *rapid.T) netip.Addr {
			b := [4]byte{10, rapid.Byte().Draw(t, "b")&3 | 64, rapid.Byte().Draw(t, "c") & 129,
				rapid.Byte().Draw(t, "d") & 3}
			if rapid.Bool().Draw(t, "v6") {
				return netip.AddrFrom16([16]byte{0xfd, 15: b[3], 14: b[2], 1: b[1]})
			}
			return netip.AddrFrom4(b)
		})
		zones := map[string]bool{}
		var text strings.Builder
		for range rapid.IntRange(0, 8).Draw(t, "networks") {
			a := address.Draw(t, "network")
			p, err := a.Prefix(rapid.IntRange(0, a.BitLen()).Draw(t, "bits"))
			if err != nil {
				t.Fatal(err)
			}
			if !zones[p.String()] {
				fmt.Fprintf(&text, "[%q]\nzone = %q\n", p, p)
			}
			zones[p.String()] = true
		}
		networks, err := Parse(text.String())
		if err != nil {
			t.Fatal(err)
		}
		a := address.Draw(t, "client")
		want := ""
		for bits := 0; bits <= a.BitLen(); bits++ {
			if p, _ := a.Prefix(bits); zones[p.String()] {
				want = p.String()
			}
		}
		forms := []string{a.String(), netip.AddrPortFrom(a, 4150).String()}
		if a.Is4() {
			forms = append(forms, "[::ffff:"+a.String()+"]:1")
		} else {
			forms = append(forms, "["+a.String()+"%eth0]:1")
		}
		for _, form := range forms {
			got := ""
			if n := find(&networks, form); n != nil {
				got = n.Zone
			}
			if got != want {
				t.Fatalf("%s is in %q, want %q of\n%s", form, got, want, text.String())
			}
		}
	})
}

func TestKeysThatDifferInCaseAreRejected(t *testing.T) {
	_, err := Parse("['::/0']\nzone = 'a'\nZone = 'b'")
	if err == nil || !strings.Contains(err.Error(), "line 3: zone and Zone differ only in case") {
		t.Errorf("in one network: %v", err)
	}
	if _, err := Parse("'::/0'.zone = 'a'\n'::1/128'.Zone = 'b'"); err != nil {
		t.Errorf("in two networks: %v", err)
	}
}

func TestRepeatedEntriesAreWarnings(t *testing.T) {
	for text, want := range map[string]string{
		"['10.0.0.0/8']\n['::ffff:10.0.0.0/104']":           `"::ffff:10.0.0.0/104" is ignored`,
		"['10.0.0.0/8']\n['10.0.0.0/8 ']":                   `"10.0.0.0/8 " is ignored`,
		"['::/0'.addresses]\n'a:1' = 'b:1'\n'A.:1' = 'b:2'": "a:1 in ::/0 is ignored",
	} {
		f, path := open(t, text)
		f.Warnings() // An earlier call must leave nothing behind.
		if got := f.Warnings(); len(*f.Current()) != 1 || len(got) != 1 ||
			!strings.HasPrefix(got[0], "networks file "+path+": "+want) {
			t.Errorf("%s\n%d networks, warnings %q, want %s", text, len(*f.Current()), got, want)
		}
	}
	if got := new(File).Warnings(); got != nil {
		t.Errorf("warnings %q without a file", got)
	}

	f, _ := open(t, "['::/0'.addresses]\n'a:1' = 'b:1'\n'A.:1' = 'b:65535'")
	if got := f.Translate("[::1]:1", fsm.ProducerInfo{BroadcastAddress: "a", TCPPort: 1}); got.TCPPort != 65535 {
		t.Errorf("the ignored entry has an effect: %+v", got)
	}
}

func TestAddressesThatAreNoTableAreWarnings(t *testing.T) {
	for value, isIgnored := range map[string]bool{`['a=b']`: true, `'a=b'`: true, `{a = 'b'}`: false, `{}`: false} {
		f, _ := open(t, "['::/0']\naddresses = "+value)
		got := f.Warnings()
		if isIgnored != (len(got) == 1) || (isIgnored && !strings.Contains(got[0], `"::/0": addresses is ignored`)) {
			t.Errorf("%s: warnings %q", value, got)
		}
	}
}

func TestAddressesThatMatchNoNsqdAreWarnings(t *testing.T) {
	for entry, isIgnored := range map[string]bool{
		`'*' = 'b'`:                  true,
		`'*:4150' = 'b:1'`:           true,
		`'*.example.com' = 'b'`:      true,
		`'nsqd-?' = 'b'`:             true,
		`'a,c' = 'b'`:                true,
		`'10.1.0.1-10.1.0.9' = 'b'`:  true,
		`'10.1.0.256:4150' = 'b:1'`:  true,
		`'10.1.0' = 'b'`:             true,
		`'.example.com' = 'b'`:       true,
		`'4150' = '14150'`:           true,
		`'.' = 'b'`:                  true,
		`'Nsqd_1.example.' = 'b'`:    false,
		`'10-1-0-1.nsq.pod' = 'b'`:   false,
		`'312906458721' = 'b'`:       false, // A container's hostname can consist of digits.
		`'bücher' = 'b'`:             false,
		`'0.0.0.0' = 'b'`:            false,
		`'[fe80::1%eth0]:1' = 'b:1'`: false,
	} {
		f, _ := open(t, "['::/0'.addresses]\n"+entry)
		got := f.Warnings()
		if isIgnored != (len(got) == 1) || (isIgnored && !strings.Contains(got[0], "in ::/0 matches no nsqd")) {
			t.Errorf("%s: warnings %q", entry, got)
		}
	}
}
