package manifest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// Severity determines whether a finding blocks an apply.
type Severity string

// The severities. An object with an error is excluded from the content. Warnings and infos do not exclude it.
const (
	SeverityError   Severity = "error"
	SeverityWarning Severity = "warning"
	SeverityInfo    Severity = "info"
)

// Finding is a diagnostic about a file: an error, a warning or a note.
type Finding struct {
	File     string   `json:"file"`
	Line     int      `json:"line,omitzero"`    // 1-based; 0 for the whole file
	Column   int      `json:"column,omitzero"`  // 1-based; 0 if unknown
	Object   string   `json:"object,omitempty"` // e.g. "flag checkout"; empty outside an object
	Path     string   `json:"path,omitempty"`   // location within the object or document; empty for all of it
	Severity Severity `json:"severity"`
	Rule     string   `json:"rule"` // e.g. "flag.weights.sum", "yaml.duplicate"
	Message  string   `json:"message"`
}

// String formats the finding like a compiler diagnostic: file:line:column: severity rule: message.
func (f Finding) String() string {
	var b strings.Builder
	b.WriteString(f.File)
	if f.Line > 0 {
		fmt.Fprintf(&b, ":%d:%d", f.Line, max(f.Column, 1))
	}
	fmt.Fprintf(&b, ": %s %s: ", f.Severity, f.Rule)
	for _, part := range []string{f.Object, f.Path} {
		if part != "" {
			b.WriteString(part + ": ")
		}
	}
	b.WriteString(f.Message)
	return b.String()
}

// Findings holds the findings of a set of files, ordered by file and position.
type Findings []Finding

// Errors returns the number of findings of severity error.
func (f Findings) Errors() int {
	n := 0
	for _, one := range f {
		if one.Severity == SeverityError {
			n++
		}
	}
	return n
}

// Sort orders findings by file, line and column, then by rule, path and message.
func (f Findings) Sort() {
	slices.SortStableFunc(f, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column),
			cmp.Compare(a.Rule, b.Rule), cmp.Compare(a.Path, b.Path), cmp.Compare(a.Message, b.Message))
	})
}

// Failed reports whether any finding is an error.
func (f Findings) Failed() bool {
	return slices.ContainsFunc(f, func(one Finding) bool { return one.Severity == SeverityError })
}

// String returns one finding per line.
func (f Findings) String() string {
	lines := make([]string, 0, len(f))
	for _, one := range f {
		lines = append(lines, one.String())
	}
	return strings.Join(lines, "\n")
}

func (f Findings) sort(files map[string]int) {
	slices.SortStableFunc(f, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(files[a.File], files[b.File]), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
}

// addProblems converts the evaluator's problems for an object to findings.
func (p *parser) addProblems(o parsedObject, severity Severity, list evaluator.Problems) {
	for _, one := range list {
		path := o.sources.Resolve(one.Field)
		at := fieldPosition(o.node, path)
		p.findings = append(p.findings, Finding{File: p.file, Line: at.line, Column: at.column, Object: o.name(), Path: path,
			Rule: one.Code, Severity: severity, Message: one.Text()})
	}
}

func (p *parser) addError(at position, object, field, code, format string, args ...any) {
	p.findings = append(p.findings, Finding{File: p.file, Line: at.line, Column: at.column, Object: object, Path: field, Rule: code,
		Severity: SeverityError, Message: fmt.Sprintf(format, args...)})
}
