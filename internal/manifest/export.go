package manifest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/go-json-experiment/json/jsontext"
	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Export writes content as one YAML document, with flags and segments sorted by key. It omits salts and ranges that equal the defaults of a
// first commit, so that authors edit only weights and as few users as possible change variant. Ranges that result from earlier edits are
// kept, because they cannot be recomputed.
func Export(c fsm.Content) ([]byte, error) { return export(c, false) }

// ExportShort is Export with the splits in the short form.
func ExportShort(c fsm.Content) ([]byte, error) { return export(c, true) }

func export(c fsm.Content, isShort bool) ([]byte, error) {
	flagRecord, editFlag := func(f *evaluator.Flag) []byte { return withoutDefaults(f).Canonical() }, func(*yaml.Node) {}
	if isShort {
		flagRecord, editFlag = func(f *evaluator.Flag) []byte { return withoutDefaults(WithSortedWeights(f)).Canonical() }, ShortenSplits
	}
	flags, segments := slices.Clone(c.Flags), slices.Clone(c.Segments)
	slices.SortFunc(flags, func(a, b *evaluator.Flag) int { return cmp.Compare(a.Key, b.Key) })
	slices.SortFunc(segments, func(a, b *evaluator.Segment) int { return cmp.Compare(a.Key, b.Key) })
	out := &bytes.Buffer{}
	if err := errors.Join(
		exportList(out, "flags", flags, flagRecord, editFlag),
		exportList(out, "segments", segments, (*evaluator.Segment).Canonical, nil),
		exportList(out, "schedules", c.Schedules, (*model.Schedule).Record, shortenLevels),
		exportList(out, "templates", c.Templates, (*model.PlanTemplate).Record, nil),
	); err != nil {
		return nil, err
	}
	if out.Len() == 0 {
		return []byte("flags: []\n"), nil
	}
	return out.Bytes(), nil
}

// exportBatch is the number of objects encoded at once. As YAML nodes they need 200 times the memory of their text.
const exportBatch = 32

// exportList appends the named list, unless it is empty. edit, which may be nil, modifies the node of each object.
func exportList[T any](out *bytes.Buffer, name string, objects []T, record func(T) []byte, edit func(*yaml.Node)) error {
	for i, batch := range slices.Collect(slices.Chunk(objects, exportBatch)) {
		list := &yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq"}
		for _, object := range batch {
			n, err := nodeOf(jsontext.NewDecoder(bytes.NewReader(record(object))))
			if err != nil {
				return fmt.Errorf("manifest: export %s: %w", name, err)
			}
			if edit != nil {
				edit(n)
			}
			n.Style = 0 // block style for each object
			list.Content = append(list.Content, n)
		}
		root := &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map", Content: []*yaml.Node{stringNode(name), list}}
		lines, err := yaml.Dump(root, yaml.WithV4Defaults(), yaml.WithIndent(2), yaml.WithLineWidth(-1))
		if err != nil {
			return fmt.Errorf("manifest: export %s: %w", name, err)
		}
		if i > 0 { // drop the repeated list header
			_, lines, _ = bytes.Cut(lines, []byte("\n"))
		}
		out.Write(lines)
	}
	return nil
}

// withoutDefaults returns the flag without the salts and ranges that a first commit would fill in.
func withoutDefaults(f *evaluator.Flag) *evaluator.Flag {
	out := *f
	out.Rules = slices.Clone(f.Rules)
	for i := range out.Rules {
		r := &out.Rules[i]
		r.Then.Split = splitWithoutDefaults(r.Then.Split, evaluator.DefaultSalt(f.Key, r.ID))
	}
	if f.Default != nil {
		serve := *f.Default
		serve.Split = splitWithoutDefaults(serve.Split, evaluator.DefaultSalt(f.Key, ""))
		out.Default = &serve
	}
	return &out
}

// splitWithoutDefaults omits the salt and the ranges if a first commit would recreate them.
func splitWithoutDefaults(s *evaluator.Split, salt string) *evaluator.Split {
	if s == nil {
		return nil
	}
	out := *s
	if out.Salt == salt {
		out.Salt = ""
	}
	if slices.Equal(out.Ranges, evaluator.Reallocate(nil, out.Weights)) {
		out.Ranges = nil
	}
	return &out
}

// nodeOf converts one JSON value to a YAML node. Small, flat mappings and lists use flow style.
func nodeOf(d *jsontext.Decoder) (*yaml.Node, error) {
	token, err := d.ReadToken()
	if err != nil {
		return nil, err
	}
	switch token.Kind() {
	case '{':
		return readChildren(d, &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map"}, '}')
	case '[':
		return readChildren(d, &yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq"}, ']')
	case '"':
		return stringNode(token.String()), nil
	case '0':
		return scalarNode("", token.String()), nil
	case 'n':
		return scalarNode("!!null", "null"), nil
	}
	return scalarNode("!!bool", token.String()), nil
}

func readChildren(d *jsontext.Decoder, n *yaml.Node, end jsontext.Kind) (*yaml.Node, error) {
	for d.PeekKind() != end {
		child, err := nodeOf(d)
		if err != nil {
			return nil, err
		}
		if n.Kind == yaml.MappingNode && len(n.Content)%2 == 0 && child.Value == "off" {
			child.Style = 0 // the field name "off" is conventionally unquoted
		}
		n.Content = append(n.Content, child)
	}
	if fitsOneLine(n) {
		n.Style = yaml.FlowStyle
	}
	_, err := d.ReadToken()
	return n, err
}

// fitsOneLine reports whether a node is short and simple enough for one line.
func fitsOneLine(n *yaml.Node) bool {
	length := 0
	for _, child := range n.Content {
		if child.Kind != yaml.ScalarNode && (child.Style != yaml.FlowStyle || child.Kind == yaml.MappingNode) {
			return false
		}
		length += nodeWidth(child) + 2
	}
	return length <= 80
}

func nodeWidth(n *yaml.Node) int {
	length := len(n.Value)
	for _, child := range n.Content {
		length += nodeWidth(child) + 2
	}
	return length
}

// scalarNode returns a scalar node. With an empty tag, the reader infers the type.
func scalarNode(tag, value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: tag, Value: value}
}

// stringNode returns a string node, quoted unless it is a plain word. This keeps other YAML parsers from reading it as a boolean, number or
// date.
func stringNode(s string) *yaml.Node {
	n := scalarNode("!!str", s)
	if !isPlainWord(s) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

func isPlainWord(s string) bool {
	switch s {
	case "y", "Y", "n", "N", "yes", "Yes", "YES", "no", "No", "NO", "on", "On", "ON", "off", "Off", "OFF",
		"true", "True", "TRUE", "false", "False", "FALSE", "null", "Null", "NULL":
		return false
	}
	if s == "" || !(s[0] >= 'a' && s[0] <= 'z' || s[0] >= 'A' && s[0] <= 'Z') {
		return false
	}
	for i := range len(s) {
		c := s[i]
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '.' || c == '_' || c == '-' || c == '/') {
			return false
		}
	}
	return true
}
