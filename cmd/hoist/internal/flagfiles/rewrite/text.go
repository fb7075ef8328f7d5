// This file renders an edited item from its original lines, so that only the lines of the edited values change.

package rewrite

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"go.yaml.in/yaml/v4"
)

// scalarPatch replaces the text of a scalar within its line.
type scalarPatch struct {
	line, fromEnd int // fromEnd is the number of bytes from the scalar to the end of the line, which earlier patches do not change
	old, edited   string
}

var quotedScalar = regexp.MustCompile(`^"(\\.|[^"\\\n])*"|^'(''|[^'\n])*'`)

// patchScalars edits the lines of a node in place, and reports whether it could. That needs an edit of nothing but one-line scalars.
func (f *file) patchScalars(old, edited *yaml.Node) bool {
	if f.hasUnknownPositions {
		return false
	}
	var patches []scalarPatch
	before, after := slices.Collect(descendants(old)), slices.Collect(descendants(edited))
	if !slices.EqualFunc(before, after, func(a, b *yaml.Node) bool {
		return a.Kind == b.Kind && len(a.Content) == len(b.Content) && a.LineComment == b.LineComment && a.HeadComment == b.HeadComment
	}) {
		return false
	}
	for i, n := range before {
		if len(n.Content) > 0 || equalNodes(n, after[i]) {
			continue
		}
		patch, ok := f.patchOf(n, after[i])
		if !ok {
			return false
		}
		patches = append(patches, patch)
	}
	for _, p := range patches {
		line := f.lines[p.line]
		start := len(line) - p.fromEnd
		f.lines[p.line] = line[:start] + p.edited + line[start+len(p.old):]
	}
	return true
}

func (f *file) patchOf(old, edited *yaml.Node) (_ scalarPatch, ok bool) {
	if old.Kind != yaml.ScalarNode || old.Value == "" && old.Style == 0 {
		return scalarPatch{}, false
	}
	rest := string([]rune(f.originalLines[old.Line-1])[old.Column-1:])
	p := scalarPatch{line: old.Line - 1, fromEnd: len(rest), old: quotedScalar.FindString(rest)}
	if old.Style == 0 && strings.HasPrefix(rest, old.Value) {
		p.old = old.Value
	}
	text, err := f.encodeScalar(edited)
	p.edited = text
	return p, err == nil && p.old != "" && !strings.Contains(text, "\n") && strings.HasSuffix(f.lines[p.line], rest)
}

// encodeScalar returns text that is valid both in a block and in a flow collection.
func (f *file) encodeScalar(n *yaml.Node) (string, error) {
	if f.isJSON {
		var out bytes.Buffer
		err := encodeJSON(jsontext.NewEncoder(&out), n)
		return strings.TrimSpace(out.String()), err
	}
	data, err := encodeYAML(&yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle,
		Content: []*yaml.Node{{Kind: yaml.ScalarNode, Tag: n.Tag, Value: n.Value, Style: n.Style}}})
	return strings.TrimSuffix(strings.TrimPrefix(string(data), "["), "]\n"), err
}

// blockEntry is a field of a block mapping, or an element of a block list, which has no key.
type blockEntry struct{ key, value *yaml.Node }

func entriesOf(n *yaml.Node) (entries []blockEntry) {
	for key, value := range fields(n) {
		entries = append(entries, blockEntry{key, value})
	}
	for i := 0; n.Kind == yaml.SequenceNode && i < len(n.Content); i++ {
		entries = append(entries, blockEntry{value: n.Content[i]})
	}
	return entries
}

func (e blockEntry) identity() string {
	if e.key != nil {
		return e.key.Value
	}
	return identity(e.value)
}

func isBlock(n *yaml.Node) bool { return len(n.Content) > 0 && n.Style&yaml.FlowStyle == 0 }

// renderEntry returns the lines that replace those of an entry. s excludes the comments above and below the entry.
func (f *file) renderEntry(old, edited blockEntry, s span) ([]string, error) {
	switch {
	case equalNodes(old.value, edited.value) || f.patchScalars(old.value, edited.value):
		return slices.Clone(f.lines[s.start:s.end]), nil
	case isBlock(old.value) && isBlock(edited.value) && old.value.Kind == edited.value.Kind:
		return f.renderBlock(old.value, edited.value, s)
	}
	return encodeEntry(edited, s.indent)
}

// renderBlock renders a block mapping or list within the lines of its own entry. Comments move with the entry below them.
func (f *file) renderBlock(old, edited *yaml.Node, outer span) ([]string, error) {
	entries := entriesOf(old)
	spans, unused := f.entrySpans(entries, outer), map[string][]int{}
	for i, e := range entries {
		unused[e.identity()] = append(unused[e.identity()], i)
	}
	// The first entry may follow the dash of an element. That dash goes to whichever entry is first afterwards.
	first := spans[0]
	dash := f.lines[first.start][:first.indent]
	f.lines[first.start] = strings.Repeat(" ", first.indent) + f.lines[first.start][first.indent:]
	headerEnd := min(outer.start+1, first.start)
	lines := slices.Clone(f.lines[outer.start:headerEnd])
	for position, e := range entriesOf(edited) {
		var rendered []string
		var err error
		if id := e.identity(); len(unused[id]) == 0 {
			rendered, err = encodeEntry(e, first.indent)
		} else {
			i, commentStart := unused[id][0], headerEnd
			if unused[id] = unused[id][1:]; i > 0 {
				commentStart = spans[i-1].end
			}
			lines = append(lines, f.lines[commentStart:spans[i].start]...)
			rendered, err = f.renderEntry(entries[i], e, spans[i])
		}
		if err != nil {
			return nil, err
		}
		if position == 0 {
			rendered[0] = dash + rendered[0][first.indent:]
		}
		lines = append(lines, rendered...)
	}
	return append(lines, f.lines[spans[len(spans)-1].end:outer.end]...), nil
}

// entrySpans returns the lines of each entry of a block, without the comments and blank lines between them.
func (f *file) entrySpans(entries []blockEntry, outer span) []span {
	spans, end := make([]span, len(entries)), outer.end
	for i, e := range slices.Backward(entries) {
		s := span{end: end}
		if e.key != nil {
			s.start, s.indent = e.key.Line-1, e.key.Column-1
		} else {
			s.start = f.dashLine(e.value)
			s.indent = indentation(f.lines[s.start])
		}
		for ; s.end > s.start+1; s.end-- {
			if line := f.lines[s.end-1]; strings.TrimSpace(line) != "" && (line[indentation(line)] != '#' || indentation(line) > s.indent) {
				break
			}
		}
		spans[i], end = s, s.start
	}
	return spans
}

// encodeEntry returns the indented lines of an entry, without the comments above and below it.
func encodeEntry(e blockEntry, indent int) (lines []string, err error) {
	n := &yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{cloneNode(e.value)}}
	if e.key != nil {
		n.Kind, n.Content = yaml.MappingNode, append([]*yaml.Node{cloneNode(e.key)}, n.Content...)
	}
	for _, outermost := range n.Content {
		outermost.HeadComment, outermost.FootComment = "", ""
	}
	data, err := encodeYAML(n)
	for line := range strings.Lines(string(data)) {
		if line != "\n" {
			line = strings.Repeat(" ", indent) + line
		}
		lines = append(lines, line)
	}
	return lines, err
}
