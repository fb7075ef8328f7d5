package rewrite

import (
	"errors"
	"io"
	"iter"
	"slices"

	"github.com/go-json-experiment/json/jsontext"
	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/internal/manifest"
)

func loadDocuments(data []byte) (documents []*yaml.Node, err error) {
	loader, err := manifest.NewLoader(data)
	for err == nil {
		document := &yaml.Node{}
		if err = loader.Load(document); err == nil {
			documents = append(documents, document)
		}
	}
	if errors.Is(err, io.EOF) {
		return documents, nil
	}
	return nil, err
}

func isYAML(data []byte) bool {
	_, err := loadDocuments(data)
	return err == nil
}

func encodeYAML(n *yaml.Node) ([]byte, error) {
	for inner := range descendants(n) {
		if inner.Tag == "!!merge" {
			inner.Tag = "" // the encoder would print the tag
		}
	}
	return yaml.Dump(n, yaml.WithV4Defaults(), yaml.WithIndent(2), yaml.WithCompactSeqIndent(false), yaml.WithLineWidth(-1))
}

// encodeJSON writes a node that has no aliases.
func encodeJSON(e *jsontext.Encoder, n *yaml.Node) error {
	begin, end := jsontext.BeginArray, jsontext.EndArray
	switch {
	case n.Kind == yaml.ScalarNode && n.ShortTag() == "!!str":
		return e.WriteToken(jsontext.String(n.Value))
	case n.Kind == yaml.ScalarNode:
		return e.WriteValue(jsontext.Value(n.Value))
	case n.Kind == yaml.MappingNode:
		begin, end = jsontext.BeginObject, jsontext.EndObject
	}
	if err := e.WriteToken(begin); err != nil {
		return err
	}
	for _, inner := range n.Content {
		if err := encodeJSON(e, inner); err != nil {
			return err
		}
	}
	return e.WriteToken(end)
}

// fields yields the keys and values of a mapping, and nothing for other nodes.
func fields(n *yaml.Node) iter.Seq2[*yaml.Node, *yaml.Node] {
	return func(yield func(key, value *yaml.Node) bool) {
		for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
			if !yield(n.Content[i], n.Content[i+1]) {
				return
			}
		}
	}
}

// fieldIndex returns the index of a key in the content of a mapping, or -1. It ignores the fields that merge keys supply.
func fieldIndex(n *yaml.Node, name string) int {
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if n.Content[i].Value == name {
			return i
		}
	}
	return -1
}

// field returns the value of a field, or nil.
func field(n *yaml.Node, name string) *yaml.Node {
	if at := fieldIndex(n, name); at >= 0 {
		return n.Content[at+1]
	}
	return nil
}

// descendants yields n and the nodes below it, in the order of the text. It does not follow aliases.
func descendants(n *yaml.Node) iter.Seq[*yaml.Node] {
	return func(yield func(*yaml.Node) bool) {
		for pending := []*yaml.Node{n}; len(pending) > 0; {
			next := pending[len(pending)-1]
			if pending = pending[:len(pending)-1]; !yield(next) {
				return
			}
			for _, inner := range slices.Backward(next.Content) {
				pending = append(pending, inner)
			}
		}
	}
}

// equalNodes compares two nodes without regard to style and comments.
func equalNodes(a, b *yaml.Node) bool {
	return a.Kind == b.Kind && a.Value == b.Value && (a.Kind != yaml.ScalarNode || a.ShortTag() == b.ShortTag()) &&
		slices.EqualFunc(a.Content, b.Content, equalNodes)
}

// cloneNode returns a deep copy, whose aliases still refer to the original nodes.
func cloneNode(n *yaml.Node) *yaml.Node {
	clone := *n
	clone.Content = make([]*yaml.Node, len(n.Content))
	for i, inner := range n.Content {
		clone.Content[i] = cloneNode(inner)
	}
	return &clone
}
