package evaluator

import (
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator/message"
)

// Problem is a validation error or warning for one field of a definition.
type Problem struct {
	Field   string `json:"field"`   // JSON pointer into the definition, such as /rules/0/if/1/values/0.
	Code    string `json:"code"`    // Stable identifier, such as flag.weights.sum.
	Message string `json:"message"` // The error and its remedy.

	origin `json:"-"` // the wording of Message that state versions 1 to 3 hash
}

type origin = message.Origin

// Text returns the message.
func (p Problem) Text() string { return p.Message }

func newProblem(field, code string, text message.Text) Problem {
	p := Problem{Field: field, Code: code}
	p.Message = message.Attach(&p, text)
	return p
}

// Problems lists all reasons why a definition is invalid. DecodeFlag, DecodeSegment, Compile and CompileSegment return it as their error.
// Codes that start with "decode." mean that the input could not be decoded.
type Problems []Problem

func (p Problems) Error() string {
	var b strings.Builder
	for i, one := range p {
		if i > 0 {
			b.WriteString("; ")
		}
		if one.Field != "" {
			b.WriteString(one.Field + ": ")
		}
		b.WriteString(one.Message)
	}
	return b.String()
}

// Undecodable reports whether decoding failed, as opposed to validation.
func (p Problems) Undecodable() bool {
	return len(p) > 0 && strings.HasPrefix(p[0].Code, "decode.")
}

// MaxProblems limits the problems reported at once. A request could contain millions, and each problem takes more memory than the input
// that caused it.
const MaxProblems = 1000

// add appends a problem at field.
func (p *Problems) add(field fieldPath, code, format string, args ...any) {
	if len(*p) >= MaxProblems {
		return
	}
	*p = append(*p, newProblem(field.pointer(), code, message.Format(format, args...)))
}

// fieldPath is a path into a definition. It is formatted only when a problem is reported, because every write validates its flags.
type fieldPath struct {
	parent *fieldPath
	name   string
	index  int // used when name is empty
}

func (p *fieldPath) at(name string) fieldPath { return fieldPath{parent: p, name: name} }
func (p *fieldPath) nth(i int) fieldPath      { return fieldPath{parent: p, index: i} }

// pointer formats the path as a JSON pointer. It clones each name and uses a loop instead of recursion, so that paths do not escape to the
// heap when a valid flag is checked.
func (p fieldPath) pointer() string {
	text := ""
	for at := &p; at.parent != nil; at = at.parent {
		step := strings.Clone(at.name)
		if step == "" {
			step = strconv.Itoa(at.index)
		}
		text = "/" + escapeStep.Replace(step) + text
	}
	return text
}

// escapeStep writes one step of a JSON pointer (RFC 6901).
var escapeStep = strings.NewReplacer("~", "~0", "/", "~1")
