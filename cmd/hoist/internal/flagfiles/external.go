package flagfiles

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
)

// IsMissingReference reports whether a problem code means that a segment or prerequisite does not exist.
func IsMissingReference(code string) bool {
	return code == "reference.segment.missing" || code == "reference.flag.missing"
}

// WithPlaceholders returns the content with a placeholder for each segment and flag that the files refer to but do not define, and a
// warning at the first reference to each. A placeholder segment is empty, and a placeholder flag serves the first variant that is required
// of it. A key that differs from a defined one only in case is a mistake, and gets no placeholder.
func (l *Loaded) WithPlaceholders() (fsm.Content, manifest.Findings) {
	const description = "Placeholder for a definition outside the files"
	content, defined := l.Content, map[string]bool{}
	content.Flags, content.Segments = slices.Clone(content.Flags), slices.Clone(content.Segments)
	for name := range Definitions(content) {
		defined[strings.ToLower(name)] = true
	}
	var warnings manifest.Findings
	flags, segments := map[string]*evaluator.Flag{}, map[string]bool{}
	visit := func(kind model.ObjectKind, key string, refs evaluator.References) {
		warn := func(name string) {
			at := l.locate(kind, key, "")
			warnings = append(warnings, manifest.Finding{File: at.File, Line: at.Line, Column: at.Column, Object: string(kind) + " " + key,
				Severity: manifest.SeverityWarning, Rule: "reference.external",
				Message: fmt.Sprintf("%s is not in these files; hoist apply --dry-run checks that it exists", name)})
		}
		for _, ref := range refs.Segments {
			if name := "segment " + ref.Segment; !defined[strings.ToLower(name)] && !segments[ref.Segment] {
				segments[ref.Segment] = true
				content.Segments = append(content.Segments, &evaluator.Segment{Key: ref.Segment, Description: description})
				warn(name)
			}
		}
		for _, ref := range refs.Flags {
			name := "flag " + ref.Flag
			if defined[strings.ToLower(name)] {
				continue
			}
			f := flags[ref.Flag]
			if f == nil {
				f = &evaluator.Flag{Key: ref.Flag, Description: description, Type: evaluator.TypeString, Enabled: true}
				flags[ref.Flag], content.Flags = f, append(content.Flags, f)
				warn(name)
			}
			for _, variant := range ref.Variants {
				if !slices.ContainsFunc(f.Variants, func(v evaluator.Variant) bool { return v.Key == variant }) {
					f.Variants = append(f.Variants, evaluator.Variant{Key: variant, Value: new(evaluator.String(variant))})
					f.Default = &evaluator.Serve{Variant: f.Variants[0].Key}
				}
			}
		}
	}
	for _, f := range l.Content.Flags {
		if !f.Archived { // its references are not checked
			visit(model.ObjectFlag, f.Key, f.References())
		}
	}
	for _, s := range l.Content.Segments {
		visit(model.ObjectSegment, s.Key, s.References())
	}
	return content, warnings
}
