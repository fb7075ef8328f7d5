// This file turns edited nodes back into text. The YAML encoder drops blank lines and changes indentation, so only the lines of edited
// values are replaced. A file whose edited lists are not in block style is encoded as a whole, unless only scalars change.

package rewrite

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/internal/manifest"
)

var errLayout = errors.New("cannot edit a file with this layout")

// file is a flag file that is being edited.
type file struct {
	documents []*yaml.Node
	lines     []string // the text with its patched scalars, with line ends
	isJSON    bool
	crlf      bool
	anchors   map[*yaml.Node]*yaml.Node // original copies of the nodes that have an anchor
	unvisited map[string][]element      // by the name of their list
	listEnds  map[*yaml.Node]span       // the last original element of each block list

	originalLines       []string
	hasUnknownPositions bool // the positions of the nodes do not refer to the text of the file

	splices []splice
	whole   bool // an edit cannot be expressed as a splice
}

// element is the node of an item, with its location.
type element struct {
	span
	list, node *yaml.Node
}

// span is a range of indexes in file.lines, and the indentation of the dash in its first line. It is empty outside block lists.
type span struct{ start, end, indent int }

// splice replaces a span with a prefix and, unless node is nil, a list element.
type splice struct {
	span
	prefix  string
	node    *yaml.Node
	section int // of an added element: the index of its list in the document
}

func parseFile(source manifest.Source) (f *file, err error) {
	data := charset.Decode(source.Data)
	f = &file{
		isJSON: strings.EqualFold(path.Ext(source.Name), ".json") && json.Valid(data), crlf: bytes.Contains(data, []byte("\r\n")),
		anchors: map[*yaml.Node]*yaml.Node{}, unvisited: map[string][]element{}, listEnds: map[*yaml.Node]span{},
	}
	f.hasUnknownPositions = bytes.ContainsAny(bytes.ReplaceAll(data, []byte("\r\n"), nil), "\r\u0085\u2028\u2029") // line ends in YAML
	if f.isJSON &&
		(f.hasUnknownPositions || !isYAML(data)) { // the YAML parser rejects escaped surrogate pairs
		f.hasUnknownPositions = true
		if data, err = jsontext.AppendFormat(nil, data, jsontext.EscapeForJS(true)); err != nil {
			return nil, err
		}
	}
	text := strings.TrimSuffix(strings.ReplaceAll(string(data), "\r\n", "\n"), "\n") + "\n"
	f.lines = slices.Collect(strings.Lines(text))
	f.originalLines, f.whole = slices.Clone(f.lines), f.hasUnknownPositions
	f.documents, err = loadDocuments([]byte(text))
	if err != nil {
		return nil, err
	}
	for _, document := range f.documents {
		for n := range descendants(document) {
			if n.Anchor != "" {
				f.anchors[n] = cloneNode(n)
			}
		}
		for key, list := range fields(document.Content[0]) {
			for _, n := range list.Content {
				e := element{list: list, node: n}
				if !f.whole && list.Kind == yaml.SequenceNode && list.Style&yaml.FlowStyle == 0 {
					e.span = f.spanOf(n)
					f.listEnds[list] = e.span
				}
				f.unvisited[key.Value] = append(f.unvisited[key.Value], e)
			}
		}
	}
	return f, nil
}

// spanOf returns the lines of an element of a block list: from its dash to the last line that is indented further. Comments that follow
// the element's content are not part of it.
func (f *file) spanOf(n *yaml.Node) (s span) {
	s.start = f.dashLine(n)
	s.end, s.indent = s.start+1, indentation(f.lines[s.start])
	last := n
	for len(last.Content) > 0 {
		last = last.Content[len(last.Content)-1]
	}
	endsInText := last.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 // in which # starts no comment
	for i := s.end; i < len(f.lines); i++ {
		line, indent := strings.TrimSpace(f.lines[i]), indentation(f.lines[i])
		if line == "" || line[0] == '#' && !(endsInText && indent >= n.Column) {
			continue
		}
		if indent <= s.indent {
			break
		}
		s.end = i + 1
	}
	return s
}

// dashLine returns the index of the line that has the dash of a list element.
func (f *file) dashLine(n *yaml.Node) int {
	line := n.Line - 1
	for line > 0 && !strings.HasPrefix(strings.TrimSpace(f.lines[line]), "-") {
		line--
	}
	return line
}

func indentation(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

// next returns the elements of the lists with this name, one per call, in the order of the file.
func (f *file) next(list string) element {
	e := f.unvisited[list][0]
	f.unvisited[list] = f.unvisited[list][1:]
	return e
}

// update lets edit modify the node of an element.
func (f *file) update(e element, edit func(*yaml.Node)) error {
	old := cloneNode(e.node)
	if edit(e.node); e.end == 0 {
		f.whole = f.whole || !f.patchScalars(old, e.node)
		return nil
	}
	lines, err := f.renderEntry(blockEntry{value: old}, blockEntry{value: e.node}, e.span)
	f.splices = append(f.splices, splice{span: e.span, prefix: strings.Join(lines, "")})
	return err
}

// remove deletes an element with the comment directly above it and the indented comments below it.
func (f *file) remove(e element) {
	e.list.Content = slices.DeleteFunc(e.list.Content, func(n *yaml.Node) bool { return n == e.node })
	f.whole = f.whole || e.end == 0
	if f.whole {
		return
	}
	for strings.HasPrefix(f.lines[e.start-1], strings.Repeat(" ", e.indent)+"#") {
		e.start--
	}
	for e.end < len(f.lines) && indentation(f.lines[e.end]) > e.indent {
		e.end++
	}
	if strings.TrimSpace(f.lines[e.start-1]) == "" {
		e.start--
	}
	f.splices = append(f.splices, splice{span: e.span})
}

// add appends a node to a list of the last document that has content, and creates the list if necessary.
func (f *file) add(name string, n *yaml.Node) {
	var root *yaml.Node
	for _, document := range f.documents {
		if document.Content[0].Kind == yaml.MappingNode {
			root = document.Content[0]
		}
	}
	list, prefix := field(root, name), ""
	if list == nil {
		list, prefix = &yaml.Node{Kind: yaml.SequenceNode}, name+":\n"
		if len(root.Content) == 0 {
			root.Style, f.whole = 0, true
		}
		root.Content = append(root.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: name}, list)
		if root.Style&yaml.FlowStyle == 0 && len(f.documents) == 1 {
			f.listEnds[list] = span{end: len(f.lines), indent: 2}
		}
	}
	if len(list.Content) == 0 {
		list.Kind, list.Tag, list.Style = yaml.SequenceNode, "", 0 // it may be null or []
	}
	list.Content = append(list.Content, n)
	last, ok := f.listEnds[list]
	f.whole = f.whole || !ok
	f.splices = append(f.splices, splice{span{last.end, last.end, last.indent}, prefix, n, fieldIndex(root, name)})
}

// encode returns the edited text.
func (f *file) encode() ([]byte, error) {
	if err := f.checkAnchors(); err != nil {
		return nil, err
	}
	encode := f.encodeSplices
	if f.whole {
		encode = f.encodeDocuments
	}
	var out bytes.Buffer
	if err := encode(&out); err != nil {
		return nil, err
	}
	if f.crlf {
		return bytes.ReplaceAll(out.Bytes(), []byte("\n"), []byte("\r\n")), nil
	}
	return out.Bytes(), nil
}

// checkAnchors returns an error if a node that an alias refers to was changed, removed or moved behind the alias.
func (f *file) checkAnchors() error {
	intact := map[*yaml.Node]bool{}
	for _, document := range f.documents {
		for n := range descendants(document) {
			if original := f.anchors[n]; original != nil {
				intact[n] = equalNodes(n, original)
			}
			if n.Kind == yaml.AliasNode && !intact[n.Alias] {
				return fmt.Errorf("the anchor &%s in line %d must change, but line %d uses it too",
					n.Value, f.anchors[n.Alias].Line, n.Line)
			}
		}
	}
	return nil
}

func (f *file) encodeDocuments(out *bytes.Buffer) error {
	if f.isJSON {
		return encodeJSON(jsontext.NewEncoder(out, jsontext.WithIndent("  ")), f.documents[0].Content[0])
	}
	for i, document := range f.documents {
		data, err := encodeYAML(document)
		if err != nil {
			return err
		}
		if i > 0 {
			out.WriteString("---\n")
		}
		out.Write(data)
	}
	return nil
}

func (f *file) encodeSplices(out *bytes.Buffer) error {
	for _, document := range f.documents {
		for key, list := range fields(document.Content[0]) {
			if _, wasBlock := f.listEnds[list]; wasBlock && len(list.Content) == 0 {
				f.lines[key.Line-1] = strings.Replace(f.lines[key.Line-1], ":", ": []", 1)
			}
		}
	}
	// At the end of the file, the elements of an existing list precede a new list.
	slices.SortStableFunc(f.splices, func(a, b splice) int { return cmp.Or(a.start-b.start, a.section-b.section) })
	copied := 0
	for _, s := range f.splices {
		if s.start < copied {
			return errLayout
		}
		out.WriteString(strings.Join(f.lines[copied:s.start], "") + s.prefix)
		if copied = s.end; s.node == nil {
			continue
		}
		lines, err := encodeEntry(blockEntry{value: s.node}, s.indent)
		if err != nil {
			return err
		}
		out.WriteString(strings.Join(lines, ""))
	}
	out.WriteString(strings.Join(f.lines[copied:], ""))
	return nil
}
