package httpdoc

import (
	_ "embed" // for the template
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/raftlookupd/raftlookupd/tools/docs/internal/markdown"
)

//go:embed page.tmpl
var pageTemplate string

// section is a tag with its routes.
type section struct {
	tag
	// details holds what all routes of the section have in common, if the section has several
	// routes.
	details
	Routes []route
}

// details holds the parts of a route's description that a whole section may share.
type details struct {
	Parameters []*parameter
	Headers    []*parameter
	Errors     []string
}

type route struct {
	*operation
	// Own holds the route's details, except those that the section already lists for all its
	// routes.
	Own details
	// OtherMethods lists the methods that respond with the same status as GET.
	OtherMethods []string
	// Events maps the name of each server-sent event to its meaning.
	Events          ordered[string]
	RequestExample  []string
	ResponseExample []string
	Objects         []*object
	// SameBodyAs is the anchor of an earlier route with the same response.
	SameBodyAs string
}

// Page returns the Markdown of docs/reference/http.md.
func (d *Description) Page() (string, error) {
	t, err := template.New("http.md").Funcs(template.FuncMap{
		"anchor": anchor,
		"cell":   markdown.Cell,
		"codes":  func(names []string) string { return "`" + strings.Join(names, "`, `") + "`" },
		"join":   strings.Join,
		"wrap":   wrap,
	}).Parse(pageTemplate)
	if err != nil {
		return "", err
	}
	described := objects{Description: d, anchors: map[string]string{}}
	var sections []section
	for _, tag := range d.Tags {
		sections = append(sections, d.section(tag, described))
	}
	overview, conventions, _ := strings.Cut(d.Info.Description, "\n\n")
	var page strings.Builder
	err = t.Execute(&page, map[string]any{
		"Overview":      overview,
		"Conventions":   conventions,
		"Sections":      sections,
		"ErrorCodes":    d.ErrorCodes,
		"GeneralErrors": d.Components.Responses["Error"].codes(),
	})
	// The template separates optional blocks with blank lines.
	return blankLines.ReplaceAllString(page.String(), "\n\n"), err
}

var blankLines = regexp.MustCompile(`\n{3,}`)

func (d *Description) section(t tag, described objects) section {
	s := section{tag: t}
	for _, o := range d.operations {
		switch {
		case !slices.Contains(o.Tags, t.Name):
		case o.method == "HEAD" || o.method == "OPTIONS":
			get := &s.Routes[len(s.Routes)-1]
			get.OtherMethods = append(get.OtherMethods, o.method)
		default:
			s.Routes = append(s.Routes, d.route(o, described))
		}
	}
	if len(s.Routes) > 1 {
		s.Parameters = extractCommon(s.Routes, func(d *details) *[]*parameter { return &d.Parameters })
		s.Headers = extractCommon(s.Routes, func(d *details) *[]*parameter { return &d.Headers })
		s.Errors = extractCommon(s.Routes, func(d *details) *[]string { return &d.Errors })
	}
	return s
}

func (d *Description) route(o *operation, described objects) route {
	success := o.success()
	r := route{
		operation:       o,
		Own:             details{Parameters: slices.Clone(o.Parameters)},
		RequestExample:  examples(&o.RequestBody),
		ResponseExample: examples(success),
	}
	for _, header := range success.Headers {
		r.Own.Headers = append(r.Own.Headers, header.Value)
	}
	for _, response := range o.Responses {
		if response.Key != "default" {
			r.Own.Errors = append(r.Own.Errors, response.Value.codes()...)
		}
	}
	for _, event := range success.Events {
		target, _ := d.resolve(event.Value)
		r.Events = append(r.Events, entry[string]{Key: event.Key, Value: target.Description})
	}
	if body := success.jsonSchema(); body != nil {
		r.Objects, r.SameBodyAs = described.ofBody(body, o.Name())
	}
	return r
}

// extractCommon returns the items that appear in every route's list, and removes those items from
// each route. listOf selects which of a route's lists to use.
func extractCommon[T comparable](routes []route, listOf func(*details) *[]T) []T {
	common := slices.Clone(*listOf(&routes[0].Own))
	for _, r := range routes {
		common = slices.DeleteFunc(common, func(item T) bool { return !slices.Contains(*listOf(&r.Own), item) })
	}
	for i := range routes {
		own := listOf(&routes[i].Own)
		*own = slices.DeleteFunc(*own, func(item T) bool { return slices.Contains(common, item) })
	}
	return common
}

// anchor returns the anchor that GitHub generates for the heading of a route or an object.
func anchor(heading string) string {
	return strings.NewReplacer(" ", "-", "/", "", ".", "").Replace(strings.ToLower(heading))
}

// word matches one word for line wrapping. A code span counts as a single word even if it contains
// spaces.
var word = regexp.MustCompile("(?:`[^`]*`|\\S)+")

// wrap reflows the paragraphs of Markdown text to 120 columns. It leaves tables unchanged.
func wrap(text string) string {
	paragraphs := strings.Split(strings.TrimSpace(text), "\n\n")
	for i, paragraph := range paragraphs {
		if strings.HasPrefix(paragraph, "|") {
			continue
		}
		var lines []string
		for _, w := range word.FindAllString(paragraph, -1) {
			if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(w) <= 120 {
				lines[last] += " " + w
			} else {
				lines = append(lines, w)
			}
		}
		paragraphs[i] = strings.Join(lines, "\n")
	}
	return strings.Join(paragraphs, "\n\n")
}
