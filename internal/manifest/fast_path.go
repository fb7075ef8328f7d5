package manifest

import (
	"bytes"
	"runtime"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/lint"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/shortform"
)

// This file is the fast path for large files in JSON syntax. The YAML library uses one core and allocates a node per token, so the JSON
// library splits such a file into items, which are parsed in parallel and without nodes. The result is always the same as the YAML
// library's: an item that is unusual or has a finding goes to that library, and so does the whole file if an item cannot be parsed in
// isolation. FuzzFastPath checks that both paths agree.

// listItem is one flag, segment or schedule of a file.
type listItem struct {
	kind  model.ObjectKind
	index int      // index in its list
	start position // at its opening brace
	text  []byte

	key string // set unless the item has only a node

	// Parsing sets one of these, or none if the item cannot be parsed in isolation.
	flag    *evaluator.Flag
	segment *evaluator.Segment
	node    *yaml.Node
	excess  evaluator.Problems // the limits that a large item exceeds
}

// largeItemBytes is the size from which an item that exceeds a limit is reported at its start. Its nodes would take a hundred times that.
const largeItemBytes = 1 << 20

func (it listItem) isParsed() bool {
	return it.flag != nil || it.segment != nil || it.node != nil || it.excess != nil
}

// parseFastPath parses a source item by item. If it returns false, it has added nothing and the library must parse the whole source.
func (p *parser) parseFastPath(data []byte) bool {
	if !isJSONSyntax(data) || !isPrintable(data) {
		return false
	}
	if bytes.IndexByte(data, '\r') >= 0 {
		data = bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))
	}
	items, lists := cutJSON(data)
	if len(items) == 0 || !readItems(items) {
		return false
	}
	p.content.StatesSchedules = p.content.StatesSchedules || slices.Contains(lists, objectSchedule)
	p.content.StatesTemplates = p.content.StatesTemplates || slices.Contains(lists, model.ObjectTemplate)
	p.objects = slices.Grow(p.objects, len(items))
	for _, it := range items {
		o := parsedObject{file: p.file, kind: it.kind, key: it.key, position: it.start}
		switch {
		case len(it.excess) > 0:
			for _, problem := range it.excess {
				p.addError(it.start, o.name(), problem.Field, problem.Code, "%s", problem.Text())
			}
		case it.flag != nil:
			p.addDefinition(o, it.flag, nil)
		case it.segment != nil:
			p.addDefinition(o, nil, it.segment)
		default:
			o.key, o.node, o.position = keyOf(it.node, it.index), it.node, nodePosition(it.node)
			p.parseObject(o)
		}
	}
	return true
}

// isPrintable reports whether data is UTF-8 without characters that YAML forbids, and whether all its lines end in LF or CRLF.
func isPrintable(data []byte) bool {
	for i := 0; i < len(data); i++ {
		if c := data[i]; c >= ' ' && c <= '~' || c == '\n' || c == '\t' || bytes.HasPrefix(data[i:], []byte("\r\n")) {
			continue
		}
		r, size := utf8.DecodeRune(data[i:])
		if r < '\u00a0' || r == '\u2028' || r == '\u2029' || r == '\ufeff' || r >= utf8.RuneError && r <= '\uffff' {
			return false
		}
		i += size - 1
	}
	return true
}

// readItems parses items in parallel and reports whether each could be parsed in isolation.
func readItems(items []listItem) bool {
	var all sync.WaitGroup
	for chunk := range slices.Chunk(items, len(items)/runtime.GOMAXPROCS(0)+1) {
		all.Go(func() {
			var reader jsonReader
			for i := range chunk {
				if !chunk[i].readPlain(&reader) && !chunk[i].readNodes() {
					return
				}
			}
		})
	}
	all.Wait()
	return !slices.ContainsFunc(items, func(it listItem) bool { return !it.isParsed() })
}

// readPlain accepts a flag or segment that has no findings, or that is large and exceeds a limit. Other findings need YAML nodes for their
// positions.
func (it *listItem) readPlain(reader *jsonReader) bool {
	var problems evaluator.Problems
	switch record, ok := reader.readItem(it.text); {
	case bytes.Contains(record, []byte(`"if":null`)): // checkBlanks reports it
	case ok && it.kind == model.ObjectFlag:
		if f, _, err := shortform.DecodeFlag(record); err == nil {
			it.key, problems = f.Key, f.Check()
			if len(problems) == 0 && len(lint.Flag(f)) == 0 {
				it.flag = f
			}
		}
	case ok && it.kind == model.ObjectSegment:
		if s, err := evaluator.DecodeSegment(record); err == nil {
			it.key, problems = s.Key, s.Check()
			if len(problems) == 0 && len(lint.Segment(s)) == 0 {
				it.segment = s
			}
		}
	}
	for _, problem := range problems {
		if len(it.text) >= largeItemBytes && strings.HasSuffix(problem.Code, ".many") {
			it.excess = append(it.excess, problem)
		}
	}
	return it.isParsed()
}

// readNodes parses this item alone with the YAML library.
func (it *listItem) readNodes() bool {
	if checkMemoryForNodes(it.text) != nil {
		return false
	}
	var document yaml.Node
	standalone := slices.Concat([]byte("{list: [\n"), jsonAsYAML(it.text), []byte("]}"))
	if yaml.Load(standalone, &document) != nil {
		return false
	}
	root := &document
	if root.Kind == yaml.DocumentNode {
		root = root.Content[0]
	}
	if len(root.Content) != 2 || len(root.Content[1].Content) != 1 {
		return false
	}
	it.node = root.Content[1].Content[0]
	setJSONPositions(it.node, it.text, it.start)
	return true
}
