package tomltext

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

func TestNestedKeys(t *testing.T) {
	const n = 10_000
	for name, c := range map[string]struct {
		text string
		line string
	}{
		"dots":                  {"a = 1\n" + strings.Repeat("a.", n) + "a = 1", "line 2:"},
		"a table with dots":     {"\n\n[" + strings.Repeat("a.", n) + "a]", "line 3:"},
		"inline tables":         {strings.Repeat("a={", n), "line 1:"},
		"lists on many lines":   {"a=" + strings.Repeat("[\n", n), "line 20:"},
		"dots in inline tables": {strings.Repeat("a.a.a.a.a.a={", 10), "line 1:"},
		"quoted parts":          {strings.Repeat(`"" . `, n) + "a = 1", "line 1:"},
		"an array of tables":    {"a = 1\n[[" + strings.Repeat("a.", n) + "a]]", "line 2:"},
		"lists":                 {"a=" + strings.Repeat("[", n), "line 1:"},
		"a long name of many":   {"[" + strings.Repeat("a", n) + "]\n" + many(n, "a%d=1\n"), "line "},
		"many keys with dots":   {many(n, "a%d"+strings.Repeat(".a", 18)+"=1\n"), "line "},
		"many inline tables":    {many(n, "a%d="+strings.Repeat("{a=", 18)+"1"+strings.Repeat("}", 18)+"\n"), "line "},
		"after a backslash":     {`a = ['C:\', ` + strings.Repeat("[", n), "line 1:"},
		"a long name in quotes": {"a = [{'" + strings.Repeat("a", n) + "' = {" + many(n, "a%d=1,"), "line 1:"},
		"after a text of lines": {"a = \"\"\"\n\\\"\"\"\n\"\"\"\"\n" + strings.Repeat("a.", n) + "a = 1", "line 4:"},
	} {
		before := allocated()
		_, err := Decode(c.text, new(map[string]any))
		if err == nil || !strings.HasPrefix(err.Error(), c.line) ||
			!strings.Contains(err.Error(), "nested too deeply") {
			t.Errorf("%s: %.100v", name, err)
		}
		if took := allocated() - before; took > 1<<20 && !hasRaceDetector() {
			t.Errorf("%s: took %d bytes", name, took)
		}
	}
}

// hasRaceDetector reports whether a sync.Pool drops items at random, so that package regexp allocates anew.
func hasRaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

func many(n int, format string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func allocated() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}

func TestLargeFiles(t *testing.T) {
	const n = 20_000
	for _, c := range []struct{ head, each string }{
		{"", "[[entry]]\nname = \"client-%d\"\nnetwork = \"10.0.0.0/8\"\nmay = [\"read\"]\n"},
		{"[\"2001:db8:1111:2222:3333:4444:5555:0/112\".addresses]\n", "\"nsqd-%d\" = \"outside.example.com\"\n"},
		{"[topics]\n", "t%d = []\n"},
		{"", "# .............................................\n" +
			"t%d = \"1.2.3.4.5.6.7.8.9.0.1.2.3.4.5.6.7.8.9.0.1.2.3.4.5.6.7.8.9.0.1.2.ip6.arpa\"\n"},
	} {
		if _, err := Decode(c.head+many(n, c.each), new(map[string]any)); err != nil {
			t.Errorf("%s%s: %v", c.head, c.each, err)
		}
	}
}

func TestLongValuesAndPaddingAreNotKeys(t *testing.T) {
	long := strings.Repeat("a.[{", 1000)
	host := strings.Repeat("a.", 126) + "a:65535"
	for _, text := range []string{
		"a = '" + long + "' # " + long,
		`a = ["` + long + `", "\"` + long + `"]`,
		"a = [\n# " + long + "\n'''\n'" + long + "'''']",
		`a = {b = """"` + long + `""""", c = 1}`,
		"a" + strings.Repeat(" ", 1000) + "= [" + strings.Repeat("1.5, ", 1000) + "]",
		"'ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255/128' = {addresses = {'" + host + "' = '" + host + "'}}",
	} {
		if _, err := Decode(text, new(map[string]any)); err != nil {
			t.Errorf("%.50s: %.200v", text, err)
		}
	}
}

// FuzzDecode shows that no way of quoting hides a deep key.
func FuzzDecode(f *testing.F) {
	f.Add("[a.b]\nc.d = {e = 1, 'f' = [{g = \"\"\"x\"\"\"\"}]} # h\n[[i]]\n\"j\\\"\" = '''\n'''\n" +
		"k = 1979-05-27T07:32:00.9Z")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := Decode(text, new(map[string]any)); err != nil {
			return
		}
		text += "\n" + strings.Repeat("deep.", 100) + "a = 1"
		if _, err := Decode(text, new(map[string]any)); err == nil {
			t.Errorf("accepted %q", text)
		}
	})
}
