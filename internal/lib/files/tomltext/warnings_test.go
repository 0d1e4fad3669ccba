package tomltext

import (
	"slices"
	"strings"
	"testing"
)

func TestWarnings(t *testing.T) {
	type item struct {
		Name   string            `toml:"name,omitempty"`
		Labels map[string]string `toml:"labels"`
	}
	type document struct {
		List  []item          `toml:"list"`
		Named map[string]item `toml:"named"`
		Free  map[string]any  `toml:"free"`
	}
	for _, c := range []struct {
		text string
		want []string // the start of each warning
	}{
		{"[[list]]\n[[List]]", []string{"List and list differ only in case"}},
		{"[[LIST]]\n[[List]]", []string{"LIST and List differ only in case"}},
		{"[[list]]\n[[list]]\nname = 'secret'\nName = 'secret'", []string{"list 2: Name and name differ"}},
		{"list = [{name = 'secret', Name = 'secret'}]", []string{"list 1: Name and name differ"}},
		{"[named.'a.b']\nname = 'secret'\nNAME = 'secret'", []string{`named: "a.b": NAME and name differ`}},
		{"free = ['secret']", []string{"free is ignored, because it is not a table"}},
		{"[named.a]\nlabels = 'secret'", []string{"named: a: labels is ignored"}},
		{"[[named]]", []string{"named is ignored"}},
		{"free = {}", nil},
		{"", nil},
		{"[[List]]\nname = 'a'\n[[List]]\nName = 'b'", nil},
		{"[named.a]\n[named.A]\nlabels = {name = 'a', Name = 'b'}", nil},
		{"[free]\norders = []\nOrders = {a = 1, A = 2}", nil},
		{"other = 1\nOther = 2\nlist = 3", nil},
		{"[[list]]\n[[List]", nil},
	} {
		got := Warnings[document](c.text)
		if !slices.EqualFunc(got, c.want, strings.HasPrefix) || strings.Contains(strings.Join(got, ""), "secret") {
			t.Errorf("%s\ngot %q, want %q", c.text, got, c.want)
		}
	}
}
