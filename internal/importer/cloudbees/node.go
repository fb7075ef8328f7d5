package cloudbees

import (
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/internal/manifest"
)

// MaxFile is the maximum size of one file in bytes.
const MaxFile = 1 << 20

// Further limits per file. An alias counts as its expansion, which stops "billion laughs" inputs.
const (
	maxNodes = 50_000
	maxDepth = 32
)

// document collects the findings of one file during parsing.
type document struct {
	file     string
	findings manifest.Findings
	errors   int
}

// position is a line and column in a file, and the path in its document.
type position struct {
	line, column int
	path         string
}

func (d *document) report(at position, severity manifest.Severity, rule, format string, args ...any) {
	if severity == manifest.SeverityError {
		d.errors++
	}
	d.findings = append(d.findings, manifest.Finding{File: d.file, Line: at.line, Column: at.column, Path: at.path,
		Severity: severity, Rule: rule, Message: fmt.Sprintf(format, args...)})
}

func (d *document) reject(at position, rule, format string, args ...any) {
	d.report(at, manifest.SeverityError, rule, format, args...)
}

func (d *document) warn(at position, rule, format string, args ...any) {
	d.report(at, manifest.SeverityWarning, rule, format, args...)
}

// node is a YAML node with aliases resolved and a known position.
type node struct {
	kind    nodeKind
	scalar  scalar
	entries []mappingEntry // mapping, in file order
	items   []node         // sequence
	at      position
}

type nodeKind uint8

const (
	absentNode nodeKind = iota // the key is not present
	scalarNode
	mappingNode
	sequenceNode
)

type mappingEntry struct {
	key   string
	at    position
	value node
}

// get returns the value of a key. For a missing key it returns an absent node with the mapping's position and the key's path.
func (n node) get(key string) node {
	for _, e := range n.entries {
		if e.key == key {
			return e.value
		}
	}
	return node{at: n.at.field(key)}
}

// isMissing reports whether a value is absent or null.
func (n node) isMissing() bool {
	return n.kind == absentNode || n.kind == scalarNode && n.scalar.kind == nullScalar
}

func (p position) field(key string) position {
	if p.path != "" {
		key = p.path + "." + key
	}
	p.path = key
	return p
}

func (p position) element(i int) position {
	p.path += "[" + strconv.Itoa(i) + "]"
	return p
}

// scalar keeps the literal text, because 1.0 can be a version or a number depending on where it is used.
type scalar struct {
	kind   scalarKind
	text   string
	number float64
}

type scalarKind uint8

const (
	nullScalar scalarKind = iota
	textScalar
	boolScalar
	numberScalar
	codeScalar // the default in code, as the Unify format writes it
)

func (s scalar) isTrue() bool { return s.kind == boolScalar && strings.EqualFold(s.text, "true") }

// parse parses a file's single document. It returns false after a fatal finding.
func (d *document) parse(data []byte) (node, bool) {
	data = charset.Decode(data)
	loader, err := manifest.NewLoader(data, yaml.WithV4Defaults())
	if err != nil {
		d.reject(position{}, "yaml", "the file cannot be read: %v", err)
		return node{}, false
	}
	var root yaml.Node
	switch err := loader.Load(&root); {
	case errors.Is(err, io.EOF):
		d.reject(position{}, "yaml", "the file holds no document (describe a flag or group, or delete the file)")
		return node{}, false
	case err != nil:
		d.reportSyntaxError(data, err)
		return node{}, false
	}
	var second yaml.Node
	switch err := loader.Load(&second); {
	case err == nil:
		d.reject(position{line: second.Line, column: second.Column},
			"yaml", "the file holds a second document (one flag or group per file)")
		return node{}, false
	case !errors.Is(err, io.EOF):
		d.reportSyntaxError(data, err)
		return node{}, false
	}
	return d.parseRoot(&root)
}

func (d *document) parseRoot(root *yaml.Node) (node, bool) {
	if root.Kind == yaml.DocumentNode && len(root.Content) == 1 {
		root = root.Content[0]
	}
	r := aliasResolver{document: d}
	n := r.resolve(root, position{}, 0)
	if d.errors > 0 {
		return node{}, false
	}
	if n.isMissing() {
		d.reject(position{}, "yaml", "the file holds no document (describe a flag or group, or delete the file)")
		return node{}, false
	}
	if n.kind != mappingNode {
		d.reject(position{line: n.at.line, column: n.at.column}, "yaml", "the document is not a mapping of keys to values")
		return node{}, false
	}
	return n, true
}

// reportSyntaxError reports a YAML syntax error and its position.
func (d *document) reportSyntaxError(data []byte, err error) {
	line, column, reason := manifest.Syntax(data, err)
	d.reject(position{line: line, column: column}, "yaml", "%s", reason)
}

// aliasResolver expands aliases and rejects excessive depth or size, duplicate keys and unknown tags.
type aliasResolver struct {
	*document
	nodes int
}

// resolve stops at the first error, so that nested aliases cannot cost more than the limits allow.
func (r *aliasResolver) resolve(y *yaml.Node, at position, depth int) node {
	at.line, at.column = y.Line, y.Column
	if r.errors > 0 {
		return node{}
	}
	r.nodes++
	if r.nodes > maxNodes {
		r.reject(position{}, "size", "the file has more than %d values after expanding aliases (split it, or write the values out)",
			maxNodes)
		return node{}
	}
	if depth > maxDepth {
		r.reject(position{}, "yaml", "values are nested deeper than %d (write it flatter)", maxDepth)
		return node{}
	}
	switch y.Kind {
	case yaml.AliasNode:
		return r.resolve(y.Alias, at, depth+1)
	case yaml.MappingNode:
		return r.resolveMapping(y, at, depth)
	case yaml.SequenceNode:
		r.checkTag(y, at, "!!seq")
		n := node{kind: sequenceNode, at: at}
		for i, item := range y.Content {
			n.items = append(n.items, r.resolve(item, at.element(i), depth+1))
		}
		return n
	case yaml.ScalarNode:
		return node{kind: scalarNode, scalar: r.resolveScalar(y, at), at: at}
	}
	r.reject(at, "yaml", "a value of an unknown kind")
	return node{}
}

func (r *aliasResolver) resolveMapping(y *yaml.Node, at position, depth int) node {
	r.checkTag(y, at, "!!map")
	n := node{kind: mappingNode, at: at}
	seen := map[string]bool{}
	for i := 0; i+1 < len(y.Content); i += 2 {
		k := y.Content[i]
		if k.Kind != yaml.ScalarNode {
			r.reject(position{line: k.Line, column: k.Column, path: at.path}, "yaml", "a key is not a scalar")
			return node{}
		}
		if seen[k.Value] {
			r.reject(position{line: k.Line, column: k.Column}, "yaml", "key %q appears twice (remove one)", k.Value)
			return node{}
		}
		seen[k.Value] = true
		inside := at.field(k.Value)
		inside.line, inside.column = k.Line, k.Column
		n.entries = append(n.entries, mappingEntry{key: k.Value, at: inside, value: r.resolve(y.Content[i+1], inside, depth+1)})
	}
	return n
}

// checkTag rejects an explicit tag that is not in allowed.
func (r *aliasResolver) checkTag(y *yaml.Node, at position, allowed ...string) {
	if y.Style&yaml.TaggedStyle == 0 {
		return
	}
	for _, tag := range allowed {
		if y.ShortTag() == tag {
			return
		}
	}
	r.reject(at, "yaml", "unknown tag %s (write the plain value)", y.Tag)
}

var (
	integerText = regexp.MustCompile(`^[-+]?[0-9]+$`)
	floatText   = regexp.MustCompile(`^[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?$`)
	basedText   = regexp.MustCompile(`^0(o[0-7]+|x[0-9a-fA-F]+)$`)
)

// resolveScalar resolves a scalar with the YAML 1.2 core schema, in which yes, no, on, off and dates are strings.
func (r *aliasResolver) resolveScalar(y *yaml.Node, at position) scalar {
	s := scalar{kind: textScalar, text: y.Value}
	r.checkTag(y, at, "!!str", "!!int", "!!float", "!!bool", "!!null", "!!timestamp")
	if y.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle|yaml.LiteralStyle|yaml.FoldedStyle) != 0 ||
		y.Style&yaml.TaggedStyle != 0 && y.ShortTag() == "!!str" {
		return s
	}
	return plainScalar(y.Value)
}

// plainScalar infers the type of an unquoted scalar.
func plainScalar(text string) scalar {
	s := scalar{kind: textScalar, text: text}
	switch text {
	case "", "~", "null", "Null", "NULL":
		s.kind = nullScalar
	case "true", "True", "TRUE", "false", "False", "FALSE":
		s.kind = boolScalar
	case ".inf", ".Inf", ".INF", "+.inf", "+.Inf", "+.INF", "-.inf", "-.Inf", "-.INF":
		s.kind, s.number = numberScalar, math.Inf(1)
	case ".nan", ".NaN", ".NAN":
		s.kind, s.number = numberScalar, math.NaN()
	default:
		if integerText.MatchString(text) || floatText.MatchString(text) {
			if f, err := strconv.ParseFloat(text, 64); err == nil {
				s.kind, s.number = numberScalar, f
			}
		} else if basedText.MatchString(text) {
			if i, err := strconv.ParseInt(text, 0, 64); err == nil {
				s.kind, s.number = numberScalar, float64(i)
			}
		}
	}
	return s
}
