// Package output prints results as pages, tables, JSON and YAML, and escapes untrusted text for terminals.
package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v4"
	"golang.org/x/term"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
)

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// ListFormats are the output formats of list and get commands.
var ListFormats = []string{"table", "wide", "json", "yaml", "name"}

// View holds one result in all output formats. JSON and YAML print Message.
type View struct {
	Message proto.Message
	Names   []string   // for -o name: the keys or IDs that other commands accept, one per line
	Header  []string   // column names
	Wide    int        // number of trailing columns that only -o wide shows
	Rows    [][]string // cells
}

// Table writes rows below their header, in columns and without colour. See Page.Table.
func Table(w io.Writer, header []string, rows [][]string) {
	p := NewPage(w, false)
	p.Table(header, rows)
	fmt.Fprint(w, p)
}

// MessageJSON encodes m as compact JSON with stable bytes. protojson itself varies its whitespace on purpose.
func MessageJSON(m proto.Message) ([]byte, error) {
	data, err := protojson.MarshalOptions{EmitUnpopulated: false}.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("encoding the output: %w", err)
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, data); err != nil {
		return nil, fmt.Errorf("encoding the output: %w", err)
	}
	return compact.Bytes(), nil
}

// YAML prints JSON as block-style YAML, and preserves the order of fields. Top-level lists are converted in chunks, because the YAML
// library needs hundreds of times the memory of its input.
func YAML(w io.Writer, data []byte) error {
	d := json.NewDecoder(bytes.NewReader(data))
	if begin, err := d.Token(); err != nil || begin != json.Delim('{') || !d.More() {
		return writeNode(w, data, false)
	}
	for d.More() {
		name, err := d.Token()
		if err != nil {
			return fmt.Errorf("encoding the output: %w", err)
		}
		var value json.RawMessage
		if err := d.Decode(&value); err != nil {
			return fmt.Errorf("encoding the output: %w", err)
		}
		for i, part := range chunkList(value) {
			member, err := json.Marshal(map[string]json.RawMessage{fmt.Sprint(name): part})
			if err != nil {
				return fmt.Errorf("encoding the output: %w", err)
			}
			if err := writeNode(w, member, i > 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// chunkList splits a list into lists of 32 elements, which writeNode prints as one continuous list. Any other value is returned whole.
func chunkList(value json.RawMessage) []json.RawMessage {
	var list []json.RawMessage
	if json.Unmarshal(value, &list) != nil || len(list) == 0 {
		return []json.RawMessage{value}
	}
	var out []json.RawMessage
	for some := range slices.Chunk(list, 32) {
		part, err := json.Marshal(some)
		if err != nil {
			return []json.RawMessage{value}
		}
		out = append(out, part)
	}
	return out
}

// writeNode prints a JSON value as YAML. If continued is set, the value is a further chunk of a list, and its field name is omitted.
func writeNode(w io.Writer, data []byte, continued bool) error {
	var document yaml.Node
	if err := yaml.Load(data, &document); err != nil {
		return fmt.Errorf("encoding the output: %w", err)
	}
	useBlockStyle(&document)
	out, err := yaml.Dump(&document, yaml.WithIndent(2))
	if err != nil {
		return fmt.Errorf("encoding the output: %w", err)
	}
	if continued {
		_, out, _ = bytes.Cut(out, []byte("\n"))
	}
	_, err = w.Write(out)
	return err
}

// useBlockStyle removes the JSON styling from a node: braces, and quotes around plain words.
func useBlockStyle(n *yaml.Node) {
	n.Style &^= yaml.FlowStyle
	if n.Kind == yaml.ScalarNode && plainText.MatchString(n.Value) && !yaml11Keyword.MatchString(n.Value) {
		n.Style &^= yaml.DoubleQuotedStyle
	}
	for _, child := range n.Content {
		useBlockStyle(child)
	}
}

// A string needs no quotes if every YAML parser reads it as a string. YAML 1.1 parsers read words such as on and off as booleans.
var (
	plainText     = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_./-]*$`)
	yaml11Keyword = regexp.MustCompile(`^(?i:y|n|yes|no|on|off|true|false|null)$`)
)

// Value formats a flag value for a table cell: a string verbatim, and anything else as JSON. nil means the caller's default.
func Value(v *structpb.Value) string {
	if v == nil {
		return "(caller's default)"
	}
	if text, ok := v.GetKind().(*structpb.Value_StringValue); ok {
		return text.StringValue
	}
	data, err := MessageJSON(v)
	if err != nil {
		return err.Error()
	}
	return string(data)
}

// Revision formats a revision for a table cell.
func Revision(r uint64) string { return fmt.Sprintf("%d", r) }

// YesNo formats a boolean for a table cell.
func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// MaxItems limits the items in table output. -o json prints all of them.
const MaxItems = 50

// ClearScreen is the ANSI sequence that clears a terminal and moves the cursor to the top.
const ClearScreen = "\x1b[H\x1b[2J"
