package manifest

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
	"go.yaml.in/yaml/v4"
)

// position is a location in a file. Both fields are 1-based, and the column counts characters. The zero value means the whole file.
type position struct{ line, column int }

func nodePosition(n *yaml.Node) position { return position{n.Line, n.Column} }

// after returns the position that follows text, which starts at p.
func (p position) after(text []byte) position {
	if lines := bytes.Count(text, []byte("\n")); lines > 0 {
		p, text = position{p.line + lines, 1}, text[bytes.LastIndexByte(text, '\n')+1:]
	}
	p.column += utf8.RuneCount(text)
	return p
}

// fieldPosition follows a JSON pointer as far as the document allows and returns the position reached.
func fieldPosition(n *yaml.Node, pointer string) position {
	at := nodePosition(n)
	for token := range strings.SplitSeq(strings.TrimPrefix(pointer, "/"), "/") {
		n = resolveAlias(n)
		var next *yaml.Node
		if n.Kind == yaml.SequenceNode {
			if i, err := strconv.Atoi(token); err == nil && i >= 0 && i < len(n.Content) {
				next = n.Content[i]
			}
		} else {
			next = fieldValue(n, unescapePointerToken(token))
		}
		if next == nil {
			return at
		}
		n, at = next, nodePosition(next)
	}
	return at
}

// setJSONPositions gives the nodes of a valid JSON value the positions of their tokens in text, which starts at start. The positions from
// the YAML parser are wrong if it read only a part of the file, or strings that jsonAsYAML had rewritten.
func setJSONPositions(root *yaml.Node, text []byte, start position) {
	d := newJSONDecoder(text)
	at, counted := start, 0 // the position at offset counted
	var visit func(n *yaml.Node)
	visit = func(n *yaml.Node) {
		begin := len(text) - len(bytes.TrimLeft(text[d.InputOffset():], " \t\r\n,:"))
		at, counted = at.after(text[counted:begin]), begin
		n.Line, n.Column = at.line, at.column
		_, _ = d.ReadToken() // cannot fail: the text is valid, and each node has one token
		for _, inner := range n.Content {
			visit(inner)
		}
		if n.Kind != yaml.ScalarNode {
			_, _ = d.ReadToken() // the closing bracket
		}
	}
	visit(root)
}

// newJSONDecoder returns a decoder that checks only the grammar. Duplicate keys and invalid encodings have findings of their own.
func newJSONDecoder(text []byte) *jsontext.Decoder {
	return jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}
