package manifest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/lint"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/internal/format/planfile"
	"github.com/hoistflags/hoist/internal/format/shortform"
)

// Source is a named YAML or JSON input. It may contain several documents.
type Source struct {
	Name string
	Data []byte
	Err  error // read error, which Parse reports as a finding
}

// Input limits.
const (
	MaxFile   = 64 << 20 // bytes per source
	maxDepth  = 48       // nested mappings and lists
	maxCopies = 200_000  // nodes expanded from aliases, per source

	copiedText = 64 // string bytes that count as one additional node
)

// Parse reads and merges documents of the form
//
//	flags: [{key: …, type: …}]
//	segments: [{key: …}]
//	schedules: [{flag: …, levels: […]}]
//	templates: [{key: …, plan: {…}}]
//
// It continues after an error, so that one run reports all of them. Objects with errors are excluded from the content.
func Parse(sources ...Source) (fsm.Content, Findings) {
	content, _, findings := ParseEach(sources...)
	return content, findings
}

// ParseEach is Parse, and also returns the part of the content that each source defines.
func ParseEach(sources ...Source) (all fsm.Content, bySource []fsm.Content, findings Findings) {
	p := readSources(sources, false)
	p.checkCycles()
	p.warnUnusedSegments()
	files := map[string]int{}
	for i, s := range sources {
		files[s.Name] = i
	}
	p.findings.sort(files)
	return p.content, p.bySource, p.findings
}

// readSources decodes every source. Checks across sources, such as for cycles, are left to the caller.
func readSources(sources []Source, nodes bool) *parser {
	p := &parser{keepNodes: nodes, seen: map[string]int{}}
	for _, s := range sources {
		earlier := p.content
		p.parseSource(s)
		p.bySource = append(p.bySource, fsm.Content{
			Flags:     slices.Clone(p.content.Flags[len(earlier.Flags):]),
			Segments:  slices.Clone(p.content.Segments[len(earlier.Segments):]),
			Schedules: slices.Clone(p.content.Schedules[len(earlier.Schedules):]),
			Templates: slices.Clone(p.content.Templates[len(earlier.Templates):]),
		})
	}
	return p
}

// parser collects the content and the findings of all sources.
type parser struct {
	keepNodes   bool   // keep YAML nodes for every object, which disables the fast path
	file        string // name of the current source
	aliasBudget int    // remaining alias expansion budget of the file
	content     fsm.Content
	bySource    []fsm.Content
	findings    Findings
	seen        map[string]int // index in objects, by kind and case-folded key
	objects     []parsedObject // the accepted objects and their locations
}

// parsedObject is one flag or segment and its location.
type parsedObject struct {
	position
	file string
	kind model.ObjectKind
	key  string
	node *yaml.Node // nil if the fast path in fast_path.go read it, and after releaseNodes

	sources shortform.SourceMap // of a flag in the short form
}

func (o parsedObject) name() string { return string(o.kind) + " " + o.key }

// parseSource parses the documents of one source. It stops at a syntax error, because the start of the next document is then unknown.
func (p *parser) parseSource(s Source) {
	p.file, p.aliasBudget = s.Name, maxCopies
	if s.Err != nil {
		p.addError(position{}, "", "", "file", "cannot be read: %v", s.Err)
		return
	}
	if len(s.Data) > MaxFile {
		p.addError(position{}, "", "", "yaml.size", "the file has more than %d MiB; split it", MaxFile>>20)
		return
	}
	s.Data = charset.Decode(s.Data)
	if !p.keepNodes && p.parseFastPath(s.Data) {
		return
	}
	if err := checkMemoryForNodes(s.Data); err != nil {
		p.addError(position{}, "", "", "yaml.memory", "%v", err)
		return
	}
	data := jsonAsYAML(s.Data)
	loader, err := NewLoader(data)
	if err != nil {
		p.reportSyntaxError(s, err)
		return
	}
	for declares := false; ; {
		var document yaml.Node
		err := loader.Load(&document)
		if errors.Is(err, io.EOF) {
			if !declares { // a failed export or checkout leaves an empty file, and --prune would then delete its flags
				p.addError(position{}, "", "", "yaml.empty", "the file declares nothing; delete it, or write flags: [] if that is intended")
			}
			p.warnInvalidJSON(s)
			return
		}
		if err != nil {
			p.reportSyntaxError(s, err)
			return
		}
		if !bytes.Equal(data, s.Data) { // only valid JSON is rewritten, so this is the only document
			root := &document
			if root.Kind == yaml.DocumentNode {
				root = root.Content[0]
			}
			setJSONPositions(root, s.Data, position{1, 1})
		}
		first := len(p.objects)
		declares = p.parseDocument(&document) || declares
		p.releaseNodes(p.objects[first:])
	}
}

// releaseNodes frees the nodes of parsed objects unless they are to be kept. They take about 30 times as much memory as their text.
func (p *parser) releaseNodes(objects []parsedObject) {
	if p.keepNodes {
		return
	}
	for i := range objects {
		objects[i].node, objects[i].sources = nil, nil
	}
}

// reportSyntaxError reports an error of the YAML parser. For a JSON file it reports the JSON syntax error instead, under the same rule.
func (p *parser) reportSyntaxError(s Source, err error) {
	at, why := jsonSyntaxError(s)
	if why == "" || !utf8.Valid(s.Data) {
		at.line, at.column, why = Syntax(s.Data, err)
	}
	p.addError(at, "", "", "yaml.syntax", "%s", why)
}

// listKinds maps the top-level keys of a document to object kinds.
var listKinds = map[string]model.ObjectKind{
	"flags":     model.ObjectFlag,
	"segments":  model.ObjectSegment,
	"schedules": objectSchedule,
	"templates": model.ObjectTemplate,
}

// parseDocument parses one document and reports whether it has any content, valid or not.
func (p *parser) parseDocument(n *yaml.Node) bool {
	if n.Kind == yaml.DocumentNode {
		if len(n.Content) == 0 {
			return false
		}
		n = n.Content[0]
	}
	if isNull(n) {
		return false
	}
	if n.Kind != yaml.MappingNode {
		p.addError(nodePosition(n), "", "", "manifest.shape", "expected a mapping with flags, segments, schedules and templates")
		return true
	}
	if fieldValue(n, "state") != nil && fieldValue(n, "position") != nil {
		p.addError(
			nodePosition(n),
			"",
			"",
			"manifest.shape",
			"this is the output of a get command, not a flag file; write flag files with hoist export, or edit one flag with hoist flag edit",
		)
		return true
	}
	given := map[string]bool{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		kind, ok := listKinds[key.Value]
		switch {
		case strings.HasPrefix(key.Value, "x-"): // a place for anchors
			continue
		case !ok:
			p.addError(nodePosition(key), "", "/"+key.Value, "manifest.unknown",
				"unknown field %q; expected flags, segments, schedules or templates, or a name that starts with x- for anchors", key.Value)
		case given[key.Value]:
			p.addError(nodePosition(key), "", "/"+key.Value, "yaml.duplicate",
				"%q appears twice in one document; merge the lists", key.Value)
		default:
			p.content.StatesSchedules = p.content.StatesSchedules || kind == objectSchedule
			p.content.StatesTemplates = p.content.StatesTemplates || kind == model.ObjectTemplate
			p.parseList(kind, key, value)
		}
		given[key.Value] = true
	}
	return len(given) > 0
}

func (p *parser) parseList(kind model.ObjectKind, key, value *yaml.Node) {
	if isNull(value) {
		return
	}
	if value.Kind != yaml.SequenceNode {
		p.addError(nodePosition(value), "", "/"+key.Value, "manifest.shape", "%s must be a list; begin each item with a dash", key.Value)
		return
	}
	for i, n := range value.Content {
		p.parseObject(parsedObject{file: p.file, kind: kind, key: keyOf(n, i), position: nodePosition(n), node: n})
	}
}

// keyOf returns an object's name for messages, even if the object cannot be decoded.
func keyOf(n *yaml.Node, i int) string {
	if k := fieldValue(n, "key"); k != nil && k.Kind == yaml.ScalarNode && k.Value != "" {
		return k.Value
	}
	return fmt.Sprintf("%d", i+1)
}

// parseObject decodes and validates one object, and adds it to the content if it has no errors.
func (p *parser) parseObject(o parsedObject) {
	record, ok := p.toJSON(o)
	if !ok || !p.checkBlanks(o) {
		return
	}
	if key := fieldValue(o.node, "key"); key != nil && resolveAlias(key).Value != "" { // it may come from an alias or a merge key
		o.key = resolveAlias(key).Value
	}
	if o.kind == objectSchedule {
		p.parseSchedule(o, record)
		return
	}
	if o.kind == model.ObjectTemplate {
		p.parseTemplate(o, record)
		return
	}
	var err error
	var problems evaluator.Problems
	var flag *evaluator.Flag
	var segment *evaluator.Segment
	if o.kind == model.ObjectFlag {
		flag, o.sources, err = shortform.DecodeFlag(record)
		if err == nil {
			normalizeEndDates(flag.Until)
			if problems = flag.Check(); len(problems) > 0 {
				p.addProblems(o, SeverityWarning, dropOutdatedRanges(flag, problems))
				problems = flag.Check()
			}
		}
	} else if segment, err = evaluator.DecodeSegment(record); err == nil {
		normalizeEndDates(segment.Until)
		problems = segment.Check()
	}
	if err != nil && !errors.As(err, &problems) {
		p.addError(o.position, o.name(), "", "decode", "%v", err)
		return
	}
	if i := slices.IndexFunc(problems, func(one evaluator.Problem) bool { return one.Field == "/kind" }); i >= 0 {
		problems = problems[i : i+1] // the kind decides which other fields are right
	}
	p.addProblems(o, SeverityError, problems)
	if len(problems) > 0 || !p.addDefinition(o, flag, segment) {
		return
	}
	if flag != nil {
		p.addProblems(o, SeverityWarning, lint.Flag(flag))
	} else {
		p.addProblems(o, SeverityWarning, lint.Segment(segment))
	}
}

// addDefinition adds a flag or segment to the content, unless its key is a duplicate.
func (p *parser) addDefinition(o parsedObject, flag *evaluator.Flag, segment *evaluator.Segment) bool {
	if p.rejectDuplicate(o) {
		return false
	}
	p.objects = append(p.objects, o)
	if flag != nil {
		p.content.Flags = append(p.content.Flags, flag)
	} else {
		p.content.Segments = append(p.content.Segments, segment)
	}
	return true
}

// objectSchedule is the kind of a schedule, which has no key of its own.
const objectSchedule model.ObjectKind = "schedule"

// parseSchedule decodes and adds a schedule. Each rule or default of a flag can have at most one.
func (p *parser) parseSchedule(o parsedObject, record []byte) {
	var s *model.Schedule
	record, err := shortform.ExpandSchedule(record)
	if err == nil {
		s, err = model.DecodeSchedule(record)
	}
	if problems := (evaluator.Problems)(nil); errors.As(err, &problems) {
		p.addProblems(o, SeverityError, problems)
		return
	}
	if err != nil {
		p.addError(o.position, o.name(), "", "decode", "%v", err)
		return
	}
	for i, level := range s.Levels {
		if at, err := time.Parse(time.RFC3339, normalizeTimestamp(level.At)); err == nil { // Check reports any other text
			s.Levels[i].At = model.Instant(at.UnixMilli())
		}
	}
	if problems := s.Check(); len(problems) > 0 {
		p.addProblems(o, SeverityError, problems)
		return
	}
	for _, other := range p.content.Schedules {
		if other.Flag == s.Flag && other.Rule == s.Rule {
			p.addError(o.position, o.name(), "/flag", "manifest.duplicate",
				"this rule or default of flag %s has a schedule already; keep one", s.Flag)
			return
		}
	}
	p.content.Schedules = append(p.content.Schedules, s)
}

// rejectDuplicate reports an error and returns true if the key is already defined. Flag keys are compared case-insensitively.
func (p *parser) rejectDuplicate(o parsedObject) bool {
	id, words := string(o.kind)+"/"+o.key, "is"
	if o.kind == model.ObjectFlag {
		id, words = strings.ToLower(id), "is, or one that differs only in case,"
	}
	first, duplicate := p.seen[id]
	if duplicate {
		p.addError(o.position, o.name(), "/key", "manifest.duplicate", "this key %s already defined at %s:%d; keep one",
			words, p.objects[first].file, p.objects[first].line)
		return true
	}
	p.seen[id] = len(p.objects)
	return false
}

// warnUnusedSegments warns about segments that these files do not refer to. It is not an error, because flags defined elsewhere may.
func (p *parser) warnUnusedSegments() {
	if p.findings.Failed() { // an excluded object may refer to them
		return
	}
	unused := evaluator.UnusedSegments(p.content.Flags, p.content.Segments)
	for _, t := range p.content.Templates {
		named := planfile.Segments(t.Plan)
		unused = slices.DeleteFunc(unused, func(key string) bool { return slices.Contains(named, key) })
	}
	for _, o := range p.objects {
		if o.kind == model.ObjectSegment && slices.Contains(unused, o.key) {
			p.findings = append(p.findings, Finding{File: o.file, Line: o.line, Column: o.column, Object: o.name(), Rule: "segment.unused",
				Severity: SeverityWarning, Message: "nothing in these files refers to this segment"})
		}
	}
}
