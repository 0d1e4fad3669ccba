package httpdoc

import (
	"strings"
	"testing"
)

func load(t *testing.T) (*Description, string) {
	t.Helper()
	d, err := Load("../../..")
	if err != nil {
		t.Fatal(err)
	}
	page, err := d.Page()
	if err != nil {
		t.Fatal(err)
	}
	return d, page
}

// textOf returns the text between a heading and the next heading of a route or a section.
func textOf(page, heading string) string {
	_, text, _ := strings.Cut(page, "\n"+heading+"\n")
	text, _, _ = strings.Cut(text, "\n### ")
	text, _, _ = strings.Cut(text, "\n## ")
	return text
}

// Moving what routes share to their section must not lose anything.
func TestEachRouteShowsItsParametersHeadersAndErrors(t *testing.T) {
	d, page := load(t)
	tags := map[string]tag{}
	for _, tag := range d.Tags {
		tags[tag.Name] = tag
	}
	for _, o := range d.operations {
		tag := tags[o.Tags[0]]
		text := textOf(page, "## "+tag.Heading)
		switch {
		case tag.SummariesOnly:
			if !strings.Contains(text, "| "+o.Name()+" |") {
				t.Errorf("the section %q lacks %s", tag.Heading, o.Name())
			}
			continue
		case o.method == "HEAD" || o.method == "OPTIONS":
			if !strings.Contains(textOf(page, "### GET "+o.path), o.method) {
				t.Errorf("the page does not mention %s", o.Name())
			}
			continue
		}
		own := textOf(page, "### "+o.Name())
		if own == "" {
			t.Errorf("the page has no section for %s", o.Name())
		}
		var names []string
		for _, p := range o.Parameters {
			names = append(names, p.Name)
		}
		for _, header := range o.success().Headers {
			names = append(names, header.Key)
		}
		for _, response := range o.Responses {
			if response.Key != "default" {
				names = append(names, response.Value.codes()...)
			}
		}
		for _, name := range names {
			if !strings.Contains(text+own, "`"+name+"`") {
				t.Errorf("%s does not show %s", o.Name(), name)
			}
		}
	}
}

// An object without a table must show its required fields in an example or a description.
func TestEachRequiredFieldIsShown(t *testing.T) {
	d, page := load(t)
	var check func(route string, s *schema)
	check = func(route string, s *schema) {
		s, name := d.resolve(s)
		if s.Omit {
			return
		}
		if s.Items != nil {
			check(route, s.Items)
		}
		for _, part := range s.AllOf {
			check(route, part)
		}
		text := textOf(page, "### "+route)
		for _, field := range s.Required {
			if !hasTable(s) && !strings.Contains(text, "`"+field+"`") && !strings.Contains(text, `"`+field+`":`) {
				t.Errorf("%s does not show the field %s of %s", route, field, name)
			}
		}
		for _, field := range s.Properties {
			check(route, field.Value)
		}
	}
	checked := map[string]bool{}
	for _, o := range d.operations {
		// A later route with the same body links to the first.
		if body := o.success().jsonSchema(); body != nil && !checked[body.Ref] {
			checked[body.Ref] = true
			check(o.Name(), body)
		}
	}
}

func TestWrap(t *testing.T) {
	long := strings.Repeat("x", 115)
	table := "| " + long + " | " + long + " |"
	got := wrap(long + " `a b c` d\ne\n\n" + table + "\n")
	if want := long + "\n`a b c` d e\n\n" + table; got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
