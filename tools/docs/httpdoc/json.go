package httpdoc

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/raftlookupd/raftlookupd/internal/version"
)

// JSONPath is the generated file that replicas serve, relative to the root of the repository.
const JSONPath = "httpapi/openapi/openapi.json"

// JSON returns the description in the repository at root as JSON, with this version and absolute links.
func JSON(root string) (string, error) {
	text, err := os.ReadFile(filepath.Join(root, sourcePath))
	if err != nil {
		return "", err
	}
	compact, err := convert(string(text), version.Binary)
	if err != nil {
		return "", err
	}
	var indented bytes.Buffer // With one value per line, git can compare and merge the file.
	err = json.Indent(&indented, compact, "", "\t")
	return indented.String() + "\n", err
}

// convert translates a description from YAML to JSON. It keeps the order of keys, because
// documentation viewers show routes and fields in that order.
func convert(text, release string) ([]byte, error) {
	var root yaml.Node
	if err := yaml.NewDecoder(strings.NewReader(text)).Decode(&root); err != nil {
		return nil, fmt.Errorf("parse description: %w", err)
	}
	document := root.Content[0]
	valueOf(valueOf(document, "info"), "version").SetString(release)
	base, err := url.Parse(valueOf(valueOf(document, "externalDocs"), "url").Value)
	if err != nil {
		return nil, fmt.Errorf("parse URL of the reference: %w", err)
	}
	e := encoder{base: base, link: regexp.MustCompile(`\]\([^()\s]+\)`)}
	if err := e.encode(document); err != nil {
		return nil, err
	}
	return e.out.Bytes(), nil
}

// valueOf returns the value of a key in a mapping, or an empty node if there is none.
func valueOf(mapping *yaml.Node, key string) *yaml.Node {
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
