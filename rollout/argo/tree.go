package argo

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/internal/manifest"
)

// FieldError is a conversion error at one field of a manifest.
type FieldError struct {
	File   string
	Line   int    // 1-based; 0 if the field is missing
	Field  string // path such as spec.strategy.canary.steps[2]; empty for a YAML syntax error
	Reason string
}

func (e FieldError) String() string {
	if e.Field == "" {
		return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Reason)
	}
	return fmt.Sprintf("%s:%d: %s: %s", e.File, e.Line, e.Field, e.Reason)
}

// FieldErrors lists all errors of a conversion, in the order in which they were found.
type FieldErrors []FieldError

// Error returns one line per error.
func (e FieldErrors) Error() string {
	lines := make([]string, len(e))
	for i, one := range e {
		lines[i] = one.String()
	}
	return strings.Join(lines, "\n")
}

// field is a YAML node with its file and path.
type field struct {
	c    *converter
	file string
	node *yaml.Node // nil if the field is missing
	path string
}

func (f field) reject(reason string, args ...any) {
	line := 0
	if f.node != nil {
		line = f.node.Line
	}
	f.c.errs = append(f.c.errs, FieldError{f.file, line, f.path, fmt.Sprintf(reason, args...)})
}

func (f field) exists() bool { return f.node != nil }

// hasValue reports whether f, or a field up to two levels below it, is a non-empty scalar.
func (f field) hasValue() bool {
	for _, name := range f.keys() {
		child := f.get(name)
		if child.text() != "" || slices.ContainsFunc(child.keys(), func(inner string) bool { return child.get(inner).text() != "" }) {
			return true
		}
	}
	return f.text() != ""
}

// resolve follows a YAML alias. An unresolved alias would read as an empty value, such as an indefinite pause or a missing condition.
func resolve(n *yaml.Node) *yaml.Node {
	if n != nil && n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// get returns a child field. A missing child is a valid field too, so lookups can be chained without checks.
func (f field) get(name string) field {
	out := field{c: f.c, file: f.file, path: strings.TrimPrefix(f.path+"."+name, ".")}
	if f.node == nil || f.node.Kind != yaml.MappingNode {
		return out
	}
	for i := 0; i+1 < len(f.node.Content); i += 2 {
		if f.node.Content[i].Value == name {
			out.node = resolve(f.node.Content[i+1])
		}
	}
	return out
}

// keys returns the keys of a mapping in document order.
func (f field) keys() (out []string) {
	if f.node == nil || f.node.Kind != yaml.MappingNode {
		return nil
	}
	for i := 0; i+1 < len(f.node.Content); i += 2 {
		out = append(out, f.node.Content[i].Value)
	}
	return out
}

// items returns the elements of a sequence, or nil for other nodes.
func (f field) items() (out []field) {
	if f.node == nil || f.node.Kind != yaml.SequenceNode {
		return nil
	}
	for i, n := range f.node.Content {
		out = append(out, field{c: f.c, file: f.file, node: resolve(n), path: fmt.Sprintf("%s[%d]", f.path, i)})
	}
	return out
}

// text returns the value of a scalar, or "" for null and other nodes.
func (f field) text() string {
	if f.node == nil || f.node.Kind != yaml.ScalarNode || f.node.Tag == "!!null" {
		return ""
	}
	return f.node.Value
}

// boolOr parses a boolean as Kubernetes does, where no and off are false. It returns otherwise for a missing or invalid value.
func (f field) boolOr(otherwise bool) bool {
	switch strings.ToLower(f.text()) {
	case "":
		return otherwise
	case "true", "yes", "on", "y":
		return true
	case "false", "no", "off", "n":
		return false
	}
	f.reject("%q is neither true nor false", f.text())
	return otherwise
}

// unsupported maps Argo fields that plans cannot express to the reason and the workaround.
var unsupported = map[string]string{
	"experiment":     "experiment steps are unsupported; remove the step, and compare variants with hoist experiment",
	"setHeaderRoute": "header routes are unsupported; remove the step, and use a ring, or a route with --match",
	"setMirrorRoute": "traffic mirroring is unsupported; remove the step",
	"plugin":         "step plugins are unsupported; remove the step, or replace it with a gates step in the plan",
	"rangeQuery":     "range queries are unsupported; aggregate in PromQL instead, for example with max_over_time",
	"body":           "request bodies are unsupported: web metrics use GET; replace the provider with --provider METRIC=FILE",
	"jsonBody":       "request bodies are unsupported: web metrics use GET; replace the provider with --provider METRIC=FILE",
}

// checkFields rejects unknown fields. It also rejects the fields in pods, or with Input.Lenient adds a note for them.
func (f field) checkFields(known, pods []string) {
	for _, name := range f.keys() {
		switch m := f.get(name); {
		case slices.Contains(known, name):
		case !slices.Contains(pods, name):
			m.reject("%s", cmp.Or(unsupported[name], "unknown field; check its spelling and indentation"))
		case f.c.in.Lenient:
			f.c.note("%s is about pods and was left out", m.path)
		default:
			m.reject("it is about pods and does not apply to flags; --lenient leaves it out with a note")
		}
	}
}

// parseDocuments returns the documents of a YAML file that are mappings.
func parseDocuments(data []byte) ([]*yaml.Node, error) {
	loader, err := manifest.NewLoader(data)
	if err != nil {
		return nil, err
	}
	var out []*yaml.Node
	for {
		var n yaml.Node
		err := loader.Load(&n)
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		root := &n
		if root.Kind == yaml.DocumentNode && len(root.Content) > 0 {
			root = root.Content[0]
		}
		if root.Kind == yaml.MappingNode {
			out = append(out, root)
		}
	}
}
