package httpdoc

import (
	"strings"
	"testing"
)

func TestConvert(t *testing.T) {
	const text = `
z: &shared {b: [1, true, '2', null], a: -6795364578871345152}
info: {version: development, description: 'See [a](../a.md#x), [b](#b) and [c](https://example.org/c).'}
externalDocs: {url: 'https://example.com/pages/reference/http.md'}
y: *shared
`
	const (
		shared = `{"b":[1,true,"2",null],"a":-6795364578871345152}`
		want   = `{"z":` + shared + `,"info":{"version":"1.2","description":` +
			`"See [a](https://example.com/pages/a.md#x), [b](https://example.com/pages/reference/http.md#b) ` +
			`and [c](https://example.org/c)."},` +
			`"externalDocs":{"url":"https://example.com/pages/reference/http.md"},"y":` + shared + `}`
	)
	if got, err := convert(text, "1.2"); err != nil || string(got) != want {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
	}
}

func TestConvertRejectsWhatJSONCannotExpress(t *testing.T) {
	for text, want := range map[string]string{
		"200: OK":                   "the key 200 is not a string",
		"a: &a {b: c}\nd: {<<: *a}": "the key << is not a string",
		"a: .inf":                   "unsupported value",
		"a: [":                      "parse description",
	} {
		if _, err := convert(text, "1.2"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
