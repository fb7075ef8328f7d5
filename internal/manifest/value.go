package manifest

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

// SyntaxError reports where a document is invalid and how to fix it.
type SyntaxError struct {
	Line    int // 1-based; 0 if unknown
	Message string
}

func (e *SyntaxError) Error() string {
	if e.Line == 0 {
		return e.Message
	}
	return fmt.Sprintf("line %d: %s", e.Line, e.Message)
}

// Value parses one YAML or JSON document that is not a manifest, such as a plan, a definition or a context. Numbers and dates are
// interpreted as in a manifest. The error is a *SyntaxError.
func Value(data []byte) (any, error) { return ValueFor(data, nil) }

// ValueFor is Value for a document that another program decodes directly into a Go type like schema. A scalar that is decoded
// into a string keeps its spelling (True, 1.10, 007), and one that is decoded into a bool may be yes, no, on or off.
// With a nil schema, it equals Value.
func ValueFor(data []byte, schema reflect.Type) (any, error) {
	roots, err := Documents(data)
	switch {
	case err != nil:
		return nil, err
	case len(roots) == 0:
		return nil, &SyntaxError{Message: "the value is empty"}
	case len(roots) > 1:
		return nil, &SyntaxError{Line: roots[1].Line, Message: "a second document begins here; keep one, or remove the --- between them"}
	}
	return NodeValue(roots[0], schema)
}

// NodeValue is [ValueFor] for a part of a document.
func NodeValue(n *yaml.Node, schema reflect.Type) (value any, err error) {
	n = scalarRetagger{}.retag(n, schema)
	if syntaxErr := cmp.Or(findNonBreakingSpace(n, false), normalizeNode(n)); syntaxErr != nil {
		return nil, syntaxErr
	}
	if err := n.Load(&value, yaml.WithUniqueKeys(false)); err != nil { // normalizeNode has checked, and the library's check is quadratic
		line, _, why := Syntax(nil, err)
		return nil, &SyntaxError{Line: line, Message: why}
	}
	return value, nil
}

// normalizeNode turns dates into strings, and returns an error for the first ambiguous number or duplicate key. It does not follow aliases,
// whose anchors it visits anyway.
func normalizeNode(n *yaml.Node) *SyntaxError {
	if n.Kind == yaml.ScalarNode {
		switch n.ShortTag() {
		case "!!timestamp":
			n.Tag = "!!str"
		case "!!int", "!!float":
			if why := ambiguousNumberMessage(n.Value); why != "" {
				return &SyntaxError{Line: n.Line, Message: why}
			}
		}
	}
	for _, value := range listItems(fieldValue(n, "values")) {
		if why := roundedVersionMessage(n, value); why != "" {
			return &SyntaxError{Line: value.Line, Message: why}
		}
	}
	lines := map[string]int{}
	for i, inner := range n.Content {
		if name := inner.Value; n.Kind == yaml.MappingNode && i%2 == 0 && inner.Kind == yaml.ScalarNode {
			if line, twice := lines[name]; twice {
				return &SyntaxError{
					Line:    inner.Line,
					Message: fmt.Sprintf("duplicate key %q, first defined in line %d; keep one", name, line),
				}
			}
			lines[name] = inner.Line
		}
		if syntaxErr := normalizeNode(inner); syntaxErr != nil {
			return syntaxErr
		}
	}
	return nil
}

// misplacedSpace matches a non-breaking space where YAML needs a normal one: as indentation, or after a dash or a colon.
var misplacedSpace = regexp.MustCompile(`^-?\x{a0}|^[\w.-]+:\x{a0}`)

// findNonBreakingSpace returns an error for the first key, list item or block value that a non-breaking space has turned into plain text.
// inline is set for a value on the line of its key, which is text on purpose.
func findNonBreakingSpace(n *yaml.Node, inline bool) *SyntaxError {
	if n.Kind == yaml.ScalarNode && n.Style == 0 && !inline && misplacedSpace.MatchString(n.Value) {
		return &SyntaxError{Line: n.Line, Message: nonBreakingSpace}
	}
	for i, inner := range n.Content {
		if found := findNonBreakingSpace(inner, n.Kind == yaml.MappingNode && i%2 == 1 && inner.Line == n.Content[i-1].Line); found != nil {
			return found
		}
	}
	return nil
}

// ambiguousNumberMessage returns an error message for an integer with a leading zero, or "". Such a number is octal in YAML 1.1 and decimal
// in 1.2, and was usually meant as a string.
func ambiguousNumberMessage(number string) string {
	digits := strings.TrimLeft(number, "+-")
	if len(digits) < 2 || digits[0] != '0' || strings.Trim(digits, "0123456789_") != "" {
		return ""
	}
	plain := cmp.Or(strings.TrimLeft(strings.ReplaceAll(digits, "_", ""), "0"), "0")
	sign := ""
	if number[0] == '-' {
		sign = "-"
	}
	why := fmt.Sprintf("%s has a leading zero: put it in quotes if it is text, or write %s%s", number, sign, plain)
	if strings.Trim(plain, "01234567") == "" {
		why += fmt.Sprintf(" (octal: %s0o%s)", sign, plain)
	}
	return why
}
