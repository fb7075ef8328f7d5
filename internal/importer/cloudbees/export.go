package cloudbees

import (
	"bytes"
	"errors"
	"path"
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
)

// Exported is a tree ready to be written.
type Exported struct {
	Files    map[string][]byte // by path relative to the tree's root
	Objects  map[string]string // path of each flag ("flag/"+key) and segment ("segment/"+key)
	Findings manifest.Findings
}

// Export writes content as a tree with one file per flag and target group. It verifies every file by importing it again. An object that
// does not round-trip gets a not-expressible finding and no file.
func Export(content fsm.Content, o Options) *Exported {
	content, found := upgradeLegacyClauses(content)
	e := &exporter{reverseConverter: newReverseConverter(content, o), content: content,
		out: &Exported{Files: map[string][]byte{}, Objects: map[string]string{}, Findings: found}}
	s := &sourceTree{failed: map[string]bool{}}
	for _, g := range content.Segments {
		converted, err := e.convertSegment(g)
		if err != nil {
			e.reject("segment", g.Key, err)
			continue
		}
		e.writeFile(s, path.Join(groupsFolder, g.Key+".yaml"), "segment", g.Key, converted.write)
	}
	for _, f := range content.Flags {
		if f.Annotations[annotationAliasOf] != "" { // the file of the other flag names it
			continue
		}
		converted, err := e.convertFlag(f)
		if err != nil {
			e.reject("flag", f.Key, err)
			continue
		}
		folder := experimentsFolder
		if f.Archived {
			folder = path.Join(experimentsFolder, archivedFolder)
		}
		e.writeFile(s, path.Join(folder, f.Key+".yaml"), "flag", f.Key, converted.write)
	}
	e.verify(s.build(o, false))
	e.out.Findings.Sort()
	return e.out
}

type exporter struct {
	*reverseConverter
	content fsm.Content
	out     *Exported
}

func (e *exporter) reject(kind, key string, err error) {
	f := manifest.Finding{File: kind + "/" + key, Severity: manifest.SeverityError, Rule: "not-expressible",
		Message: "the CloudBees format cannot express " + kind + " " + strconv.Quote(key) + ": " + err.Error()}
	var reason *inexpressibleError
	if errors.As(err, &reason) {
		f.Path = reason.field
	}
	e.out.Findings = append(e.out.Findings, f)
}

// writeFile writes one document and reads it back into s.
func (e *exporter) writeFile(s *sourceTree, name, kind, key string, write func() ([]byte, error)) {
	data, err := write()
	if err != nil {
		e.reject(kind, key, err)
		return
	}
	e.out.Objects[kind+"/"+key] = name
	e.out.Files[name] = data
	d := &document{file: name}
	s.parseDocument(d, data)
	s.files = append(s.files, name)
	s.findings, s.failed[name] = append(s.findings, d.findings...), d.errors > 0
}

// verify drops every file whose import differs from the definition that it was exported from.
func (e *exporter) verify(reimported *Imported) {
	flags, segments := map[string]*evaluator.Flag{}, map[string]*evaluator.Segment{}
	for _, f := range reimported.Content.Flags {
		flags[f.Key] = f
	}
	for _, s := range reimported.Content.Segments {
		segments[s.Key] = s
	}
	schedules := map[string][]*model.Schedule{}
	for _, s := range reimported.Content.Schedules {
		schedules[s.Flag] = append(schedules[s.Flag], s)
	}
	for _, s := range e.content.Segments {
		// Already rejected, so it has no file.
		if e.out.Objects["segment/"+s.Key] == "" {
			continue
		}
		if got := segments[s.Key]; got == nil {
			e.dropFile(reimported, "segment", s.Key, "")
		} else if at, same := recordDifference(s.Canonical(), got.Canonical()); !same {
			e.dropFile(reimported, "segment", s.Key, at)
		}
	}
	for _, f := range e.content.Flags {
		if other := f.Annotations[annotationAliasOf]; other != "" {
			if got := flags[f.Key]; got == nil || !bytes.Equal(got.Canonical(), f.Canonical()) {
				e.reject("flag", f.Key, newInexpressibleError("", "it no longer just follows flag %s", other))
			}
		}
		if e.out.Objects["flag/"+f.Key] == "" {
			continue
		}
		got := flags[f.Key]
		if got == nil {
			e.dropFile(reimported, "flag", f.Key, "")
		} else if at, same := recordDifference(withoutRanges(f).Canonical(), got.Canonical()); !same {
			e.dropFile(reimported, "flag", f.Key, at)
		} else if !slices.EqualFunc(e.schedulesOf(f), schedules[f.Key], (*model.Schedule).Equal) {
			e.dropFile(reimported, "flag", f.Key, "/schedules")
		}
	}
}

// schedulesOf returns a flag's schedules in the order that Import produces.
func (e *exporter) schedulesOf(f *evaluator.Flag) []*model.Schedule {
	var out []*model.Schedule
	for _, r := range f.Rules {
		if s := e.schedules[f.Key][r.ID]; s != nil {
			out = append(out, s)
		}
	}
	if s := e.schedules[f.Key][""]; s != nil {
		out = append(out, s)
	}
	return out
}

// dropFile removes a file that failed verification. The finding uses the error from re-importing it, if there was one.
func (e *exporter) dropFile(reimported *Imported, kind, key, at string) {
	name := e.out.Objects[kind+"/"+key]
	delete(e.out.Files, name)
	delete(e.out.Objects, kind+"/"+key)
	err := newInexpressibleError(at, "importing the exported file would give a different definition")
	for _, f := range reimported.Findings {
		if f.File == name && f.Severity == manifest.SeverityError {
			err = newInexpressibleError(at, "%s", f.Message)
		}
	}
	e.reject(kind, key, err)
}

// withoutRanges returns the flag without split ranges, which are specific to each environment.
func withoutRanges(f *evaluator.Flag) *evaluator.Flag {
	out := *f
	strip := func(s evaluator.Serve) evaluator.Serve {
		if s.Split != nil {
			split := *s.Split
			split.Ranges = nil
			s.Split = &split
		}
		return s
	}
	out.Rules = slices.Clone(f.Rules)
	for i := range out.Rules {
		out.Rules[i].Then = strip(out.Rules[i].Then)
	}
	if f.Default != nil {
		serve := strip(*f.Default)
		out.Default = &serve
	}
	return &out
}

// recordDifference returns a JSON pointer to the first difference between two records, and whether they are equal.
func recordDifference(a, b []byte) (string, bool) {
	var was, is evaluator.Value
	if was.UnmarshalJSON(a) != nil || is.UnmarshalJSON(b) != nil {
		return "", false
	}
	if was.Equal(is) {
		return "", true
	}
	return firstDifference("", was, is), false
}

// firstDifference descends to the first differing field or item. at is the pointer to a and b.
func firstDifference(at string, a, b evaluator.Value) string {
	if a.Kind() == evaluator.KindObject && b.Kind() == evaluator.KindObject {
		for _, m := range a.Fields() {
			if other, ok := b.Field(m.Name); !ok || !other.Equal(m.Value) {
				return firstDifference(at+"/"+m.Name, m.Value, other)
			}
		}
		for _, m := range b.Fields() {
			if _, ok := a.Field(m.Name); !ok {
				return at + "/" + m.Name
			}
		}
	}
	if a.Kind() == evaluator.KindList && b.Kind() == evaluator.KindList {
		x, y := a.Elems(), b.Elems()
		for i := range min(len(x), len(y)) {
			if !x[i].Equal(y[i]) {
				return firstDifference(at+"/"+strconv.Itoa(i), x[i], y[i])
			}
		}
	}
	return at
}
