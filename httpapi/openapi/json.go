package openapi

import (
	"bytes"
	_ "embed" // for go:embed
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/raftlookupd/raftlookupd/internal/version"
)

//go:embed openapi.yaml
var source string

// JSON returns the description as JSON, with this build's version and absolute links. The first call
// does the conversion, so a replica spends no time or memory on it until a client asks for the
// description. The result is shared and must not be modified.
func JSON() ([]byte, error) { return converted() }

var converted = sync.OnceValues(func() ([]byte, error) { return convert(source, version.Binary) })

// convert translates a description from YAML to JSON. It keeps the order of keys, because
// documentation viewers show routes and fields in that order.
func convert(text, release string) ([]byte, error) {
	var root yaml.Node
	if err := yaml.NewDecoder(strings.NewReader(text)).Decode(&root); err != nil {
		return nil, fmt.Errorf("parse description: %w", err)
	}
	document := root.Content[0]
	field(field(document, "info"), "version").SetString(release)
	base, err := url.Parse(field(field(document, "externalDocs"), "url").Value)
	if err != nil {
		return nil, fmt.Errorf("parse URL of the reference: %w", err)
	}
	e := encoder{base: base, link: regexp.MustCompile(`\]\([^()\s]+\)`)}
	if err := e.encode(document); err != nil {
		return nil, err
	}
	return bytes.Clone(e.out.Bytes()), nil
}

// field returns the value of a key in a mapping, or an empty node if there is none.
func field(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return &yaml.Node{}
}

// encoder writes YAML nodes as JSON. It expands aliases, but does not support merge keys.
type encoder struct {
	out  bytes.Buffer
	base *url.URL       // the URL that Markdown links are relative to
	link *regexp.Regexp // matches "](target)"
}

func (e *encoder) encode(n *yaml.Node) error {
	switch n.Kind {
	case yaml.AliasNode:
		return e.encode(n.Alias)
	case yaml.MappingNode:
		return e.collection(n.Content, '{', '}')
	case yaml.SequenceNode:
		return e.collection(n.Content, '[', ']')
	}
	return e.scalar(n)
}

// collection writes an object or an array. For an object, the items alternate between keys and
// values.
func (e *encoder) collection(items []*yaml.Node, opening, closing byte) error {
	e.out.WriteByte(opening)
	for i, item := range items {
		isKey := opening == '{' && i%2 == 0
		switch {
		case isKey && item.Tag != "!!str":
			return fmt.Errorf("line %d: the key %s is not a string", item.Line, item.Value)
		case opening == '{' && !isKey:
			e.out.WriteByte(':')
		case i > 0:
			e.out.WriteByte(',')
		}
		if err := e.encode(item); err != nil {
			return err
		}
	}
	e.out.WriteByte(closing)
	return nil
}

func (e *encoder) scalar(n *yaml.Node) error {
	var value any
	if err := n.Decode(&value); err != nil {
		return err
	}
	if text, ok := value.(string); ok {
		value = e.link.ReplaceAllStringFunc(text, e.absolute)
	}
	encoded, err := json.Marshal(value)
	if err != nil {
		return fmt.Errorf("line %d: %w", n.Line, err)
	}
	e.out.Write(encoded)
	return nil
}

// absolute makes the target of a Markdown link absolute. The argument is a match of e.link. A
// malformed target is left unchanged.
func (e *encoder) absolute(link string) string {
	target, err := e.base.Parse(link[len("](") : len(link)-len(")")])
	if err != nil {
		return link
	}
	return "](" + target.String() + ")"
}
