package manifest

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
	"go.yaml.in/yaml/v4"
)

// toJSON converts one object from YAML to JSON for the evaluator's decoder. YAML constructs that JSON cannot express become findings, and
// it then returns false.
func (p *parser) toJSON(o parsedObject) ([]byte, bool) {
	c := jsonConverter{parser: p, object: o}
	record := c.appendNode(make([]byte, 0, 1<<10), o.node, make(pointer, 0, 128), 0)
	return record, !c.failed
}

// pointer is the JSON pointer of a node. Siblings reuse its memory, so a finding needs a copy.
type pointer []byte

func (p pointer) field(name string) pointer {
	return append(append(p, '/'), escapePointerToken(name)...)
}
func (p pointer) item(index int) pointer { return strconv.AppendInt(append(p, '/'), int64(index), 10) }

// jsonConverter writes one object as JSON.
type jsonConverter struct {
	*parser
	object     parsedObject
	aliasDepth int // aliasDepth nesting depth of the current node
	failed     bool
}

func (c *jsonConverter) reject(n *yaml.Node, at pointer, code, format string, args ...any) {
	c.failed = true
	c.addError(nodePosition(n), c.object.name(), string(at), code, format, args...)
}

func (c *jsonConverter) warn(n *yaml.Node, at pointer, code, format string, args ...any) {
	c.findings = append(c.findings, Finding{File: c.file, Line: n.Line, Column: n.Column, Object: c.object.name(), Path: string(at),
		Rule: code, Severity: SeverityWarning, Message: fmt.Sprintf(format, args...)})
}

// appendNode writes a node as JSON. An invalid node becomes null and conversion continues, so that one run reports every error.
func (c *jsonConverter) appendNode(b []byte, n *yaml.Node, at pointer, depth int) []byte {
	if depth > maxDepth {
		c.reject(n, at, "yaml.depth", "nesting exceeds %d levels; flatten it", maxDepth)
		return append(b, "null"...)
	}
	// Count only nodes under an alias. A few aliases can expand to billions of nodes, whereas literal nodes are bounded by the file size.
	if c.aliasDepth > 0 && !c.spendAliasBudget(n, at, 1+len(n.Value)/copiedText) {
		return append(b, "null"...)
	}
	switch n.Kind {
	case yaml.AliasNode:
		c.aliasDepth++
		b = c.appendNode(b, n.Alias, at, depth+1)
		c.aliasDepth--
		return b
	case yaml.MappingNode:
		return c.appendMapping(b, n, at, depth)
	case yaml.SequenceNode:
		b = append(b, '[')
		for i, one := range n.Content {
			if i > 0 {
				b = append(b, ',')
			}
			b = c.appendNode(b, one, at.item(i), depth+1)
		}
		return append(b, ']')
	case yaml.ScalarNode:
		return c.appendScalar(b, n, at)
	}
	c.reject(n, at, "yaml.shape", "expected a mapping, a list or a scalar")
	return append(b, "null"...)
}

// spendAliasBudget subtracts expanded nodes from the file's budget, and reports whether it suffices.
func (c *jsonConverter) spendAliasBudget(n *yaml.Node, at pointer, nodes int) bool {
	left := c.aliasBudget
	c.aliasBudget -= nodes
	if c.aliasBudget >= 0 {
		return true
	}
	c.failed = true
	if left >= 0 { // report once per file
		c.reject(n, at, "yaml.alias",
			"aliases expand to more than %d nodes, or repeat long strings too often; use fewer aliases", maxCopies)
	}
	return false
}

// appendMapping writes a mapping. It rejects duplicate keys here, where both lines are known.
func (c *jsonConverter) appendMapping(b []byte, n *yaml.Node, at pointer, depth int) []byte {
	if !c.expandMergeKeys(n, at, depth) {
		return append(b, "null"...)
	}
	c.checkClauseNumbers(n, at)
	b = append(b, '{')
	lines := make(map[string]int, len(n.Content)/2)
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		if key.Kind != yaml.ScalarNode || key.ShortTag() != "!!str" {
			c.reject(key, at, "yaml.key", "the key %q is not a string; put it in quotes (lists and mappings cannot be keys)", key.Value)
			continue
		}
		fieldPath := at.field(key.Value)
		if line, twice := lines[key.Value]; twice {
			c.reject(key, fieldPath, "yaml.duplicate", "duplicate key %q, first defined in line %d; keep one", key.Value, line)
			continue
		}
		if len(lines) > 0 {
			b = append(b, ',')
		}
		lines[key.Value] = key.Line
		c.checkCommentedValue(key, value, fieldPath)
		b = c.appendText(b, key, fieldPath)
		b = append(b, ':')
		b = c.appendNode(b, value, fieldPath, depth+1)
	}
	return append(b, '}')
}

func (c *jsonConverter) appendScalar(b []byte, n *yaml.Node, at pointer) []byte {
	switch n.ShortTag() {
	case "!!null":
		return append(b, "null"...)
	case "!!bool":
		return strconv.AppendBool(b, strings.EqualFold(n.Value, "true"))
	case "!!int", "!!float":
		return c.appendNumber(b, n, at)
	case "!!str", "!!timestamp": // dates stay strings
		return c.appendText(b, n, at)
	}
	c.reject(n, at, "yaml.tag", "unknown tag %s; use strings, numbers, true, false, lists or mappings", n.Tag)
	return append(b, "null"...)
}

func (c *jsonConverter) appendText(b []byte, n *yaml.Node, at pointer) []byte {
	out, err := jsontext.AppendQuote(b, n.Value)
	if err != nil {
		c.reject(n, at, "yaml.encoding", "the string is not UTF-8")
		return append(b, `""`...)
	}
	return out
}

var integerPattern = regexp.MustCompile(`^-?[1-9][0-9]*$`)

// appendNumber copies a JSON number verbatim, and converts YAML-only notations such as 0x1f, 0o17, 1_000, +1 and .5.
func (c *jsonConverter) appendNumber(b []byte, n *yaml.Node, at pointer) []byte {
	if why := ambiguousNumberMessage(n.Value); why != "" {
		c.reject(n, at, "yaml.number", "%s", why)
		return append(b, '0')
	}
	// Spreadsheets and scripts write 50000.0, but a weight must be an integer.
	if whole, zeros, _ := strings.Cut(n.Value, "."); zeros != "" && strings.Trim(zeros, "0") == "" && integerPattern.MatchString(whole) {
		return append(b, whole...)
	}
	v := jsontext.Value(n.Value)
	if v.IsValid() && v.Kind() == '0' {
		return append(b, n.Value...)
	}
	plain := strings.TrimPrefix(strings.ReplaceAll(n.Value, "_", ""), "+")
	if i, err := strconv.ParseInt(plain, 0, 64); err == nil {
		return strconv.AppendInt(b, i, 10)
	}
	f, err := strconv.ParseFloat(plain, 64)
	if err != nil || math.IsInf(f, 0) || math.IsNaN(f) {
		c.reject(n, at, "yaml.number", "%s is not a finite number", n.Value)
		return append(b, '0')
	}
	return strconv.AppendFloat(b, f, 'g', -1, 64)
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// fieldValue returns the value of a key in a mapping, or nil.
func fieldValue(n *yaml.Node, name string) *yaml.Node {
	if n = resolveAlias(n); n.Kind != yaml.MappingNode {
		return nil
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == name {
			return n.Content[i+1]
		}
	}
	return nil
}

func escapePointerToken(name string) string {
	return strings.ReplaceAll(strings.ReplaceAll(name, "~", "~0"), "/", "~1")
}

func unescapePointerToken(token string) string {
	return strings.ReplaceAll(strings.ReplaceAll(token, "~1", "/"), "~0", "~")
}
