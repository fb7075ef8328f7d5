package evaluator

import (
	"maps"
	"slices"
	"strconv"
	"sync"
)

// Canonical returns the canonical JSON of the flag: fields in struct order, zero values and defaults omitted, tags sorted and unique, no
// white space. Decoding the result gives an equal flag with the same canonical JSON. The encoder is hand-written because every server
// hashes these bytes, so an upgrade of a JSON library must not change them.
func (f *Flag) Canonical() []byte { return flagRecord(f, true) }

// flagRecord returns the canonical JSON of f in a slice without spare capacity.
func flagRecord(f *Flag, prose bool) []byte {
	buf := recordBuffers.Get().(*[]byte)
	b := appendFlag((*buf)[:0], f, prose)
	record := append(make([]byte, 0, len(b)), b...)
	if cap(b) <= maxPooledBuffer {
		*buf = b
	}
	recordBuffers.Put(buf)
	return record
}

// recordBuffers pools the scratch buffers of flagRecord. Loading a state or applying a batch encodes thousands of flags in a row.
var recordBuffers = sync.Pool{New: func() any { b := make([]byte, 0, 512); return &b }}

const maxPooledBuffer = 64 << 10 // larger buffers are not pooled, so one huge flag does not pin memory

// Canonical returns the canonical JSON of the segment. Include and Exclude keep their order.
func (s *Segment) Canonical() []byte { return appendSegment(nil, s, true) }

// Canonical returns the canonical JSON of the result, as a flag has it.
func (s *Serve) Canonical() []byte {
	var w jsonWriter
	w.serve("", s)
	return w.b[len(`"":`):]
}

// CanonicalClauses returns the canonical JSON of a list of clauses, as a rule has it.
func CanonicalClauses(clauses []Clause) []byte {
	var w jsonWriter
	w.clauses("", clauses)
	return w.b[len(`"":`):]
}

// jsonWriter appends JSON to b. It inserts a comma before every item except the first one of an object or list.
type jsonWriter struct{ b []byte }

func (w *jsonWriter) comma() {
	if n := len(w.b); n > 0 && w.b[n-1] != '{' && w.b[n-1] != '[' {
		w.b = append(w.b, ',')
	}
}

func (w *jsonWriter) open(bracket byte) {
	w.comma()
	w.b = append(w.b, bracket)
}

func (w *jsonWriter) close(bracket byte) { w.b = append(w.b, bracket) }

// name writes a field name without escaping it. The caller must write the value next.
func (w *jsonWriter) name(name string) {
	w.comma()
	w.b = append(w.b, '"')
	w.b = append(w.b, name...)
	w.b = append(w.b, '"', ':')
}

// openField starts a list or object field; close ends it.
func (w *jsonWriter) openField(name string, bracket byte) {
	w.name(name)
	w.b = append(w.b, bracket)
}

// requiredString writes a string field even if it is empty.
func (w *jsonWriter) requiredString(name, text string) {
	w.name(name)
	w.b = appendString(w.b, text)
}

// optionalString writes a string field unless it is empty or equals the default, absent.
func (w *jsonWriter) optionalString(name, text, absent string) {
	if text != "" && text != absent {
		w.requiredString(name, text)
	}
}

// optionalBool writes a boolean field only if it is true.
func (w *jsonWriter) optionalBool(name string, set bool) {
	if set {
		w.name(name)
		w.b = append(w.b, "true"...)
	}
}

func (w *jsonWriter) value(name string, v *Value) {
	if v != nil {
		w.name(name)
		w.b = v.AppendJSON(w.b)
	}
}

func (w *jsonWriter) integer(name string, n uint64) {
	w.name(name)
	w.b = strconv.AppendUint(w.b, n, 10)
}

func (w *jsonWriter) stringList(name string, texts []string) {
	if len(texts) == 0 {
		return
	}
	w.openField(name, '[')
	size := len("}") // a list often ends its record
	for _, text := range texts {
		size += len(text) + len(`"",`)
	}
	w.b = slices.Grow(w.b, size) // growing by steps would allocate five times the size of a long list
	for _, text := range texts {
		w.comma()
		w.b = appendString(w.b, text)
	}
	w.close(']')
}

// appendFlag appends the canonical JSON of f. If prose is false, it omits the descriptive fields, which evaluation does not use.
func appendFlag(dst []byte, f *Flag, prose bool) []byte {
	w := &jsonWriter{b: dst}
	w.open('{')
	w.requiredString("key", f.Key)
	w.optionalString("kind", string(f.Kind), string(KindFlag))
	w.requiredString("type", string(f.Type))
	if prose {
		w.descriptiveFields(f)
	}
	w.metadata(f.Metadata)
	w.optionalBool("temporary", f.Temporary)
	w.optionalString("expires", f.Expires, "")
	w.optionalBool("archived", f.Archived)
	w.optionalBool("clientVisible", f.ClientVisible)
	w.value("value", f.Value)
	w.optionalBool("enabled", f.Enabled)
	w.variants(f.Variants)
	w.optionalString("off", f.Off, "")
	w.prerequisites(f.Prerequisites)
	w.rules(f.Rules, prose)
	if f.Default != nil {
		w.serve("default", f.Default)
	}
	w.close('}')
	return w.b
}

// hasDescriptiveFields reports whether f has a field that appendFlag omits when prose is false.
func (f *Flag) hasDescriptiveFields() bool {
	return f.Name != "" || f.Description != "" || f.Owner != "" || len(f.Tags) > 0 || len(f.Annotations) > 0 || f.Schema != nil ||
		len(f.Until) > 0 || slices.ContainsFunc(f.Rules, func(r Rule) bool { return r.Description != "" })
}

func (w *jsonWriter) descriptiveFields(f *Flag) {
	w.optionalString("name", f.Name, "")
	w.optionalString("description", f.Description, "")
	w.optionalString("owner", f.Owner, "")
	tags := slices.Clone(f.Tags)
	slices.Sort(tags)
	w.stringList("tags", slices.Compact(tags))
	w.annotations(f.Annotations)
	w.value("schema", f.Schema)
	w.endDates(f.Until)
}

func (w *jsonWriter) annotations(annotations map[string]string) {
	if len(annotations) == 0 {
		return
	}
	w.openField("annotations", '{')
	for _, name := range slices.Sorted(maps.Keys(annotations)) {
		w.comma()
		w.b = append(appendString(w.b, name), ':')
		w.b = appendString(w.b, annotations[name])
	}
	w.close('}')
}

func (w *jsonWriter) metadata(metadata map[string]Value) {
	if len(metadata) == 0 {
		return
	}
	w.name("metadata")
	w.b = appendFields(w.b, sortedMetadata(metadata))
}

func (w *jsonWriter) variants(variants []Variant) {
	if len(variants) == 0 {
		return
	}
	w.openField("variants", '[')
	for _, v := range variants {
		w.open('{')
		w.requiredString("key", v.Key)
		w.value("value", v.Value)
		w.close('}')
	}
	w.close(']')
}

func (w *jsonWriter) prerequisites(prerequisites []Prerequisite) {
	if len(prerequisites) == 0 {
		return
	}
	w.openField("prerequisites", '[')
	for _, p := range prerequisites {
		w.open('{')
		w.requiredString("flag", p.Flag)
		w.openField("variants", '[')
		for _, v := range p.Variants {
			w.comma()
			w.b = appendString(w.b, v)
		}
		w.close(']')
		w.close('}')
	}
	w.close(']')
}

func (w *jsonWriter) rules(rules []Rule, prose bool) {
	if len(rules) == 0 {
		return
	}
	w.openField("rules", '[')
	for i := range rules {
		r := &rules[i]
		w.open('{')
		w.requiredString("id", r.ID)
		if prose {
			w.optionalString("description", r.Description, "")
		}
		w.optionalBool("disabled", r.Disabled)
		if len(r.If) > 0 {
			w.clauses("if", r.If)
		}
		w.serve("then", &r.Then)
		w.close('}')
	}
	w.close(']')
}

func (w *jsonWriter) clauses(name string, clauses []Clause) {
	w.openField(name, '[')
	for i := range clauses {
		c := &clauses[i]
		w.open('{')
		w.optionalString("attribute", c.Attribute, "")
		w.requiredString("operator", c.Operator)
		if len(c.Values) > 0 {
			w.openField("values", '[')
			for _, v := range c.Values {
				w.comma()
				w.b = v.AppendJSON(w.b)
			}
			w.close(']')
		}
		w.optionalBool("negate", c.Negate)
		w.optionalBool("ifMissing", c.IfMissing)
		w.optionalBool("coerce", c.Coerce)
		w.optionalBool("ignoreCase", c.IgnoreCase)
		w.optionalString("salt", c.Salt, "")
		w.optionalString("hash", c.Hash, HashMurmur3)
		w.optionalString("as", c.As, "")
		w.optionalBool("scalar", c.Scalar)
		if len(c.Clauses) > 0 {
			w.clauses("clauses", c.Clauses)
		}
		w.close('}')
	}
	w.close(']')
}

func (w *jsonWriter) serve(name string, s *Serve) {
	w.openField(name, '{')
	w.optionalString("variant", s.Variant, "")
	if s.Split != nil {
		w.split(s.Split)
	}
	w.optionalString("label", s.Label, "")
	w.close('}')
}

// split writes a split. Only one that went through WithRanges has ranges.
func (w *jsonWriter) split(s *Split) {
	w.openField("split", '{')
	w.optionalString("by", s.By, targetingKey)
	w.optionalString("salt", s.Salt, "")
	w.optionalString("hash", s.Hash, HashMurmur3)
	w.optionalString("missing", s.Missing, "")
	w.openField("weights", '[')
	for _, weight := range s.Weights {
		w.open('{')
		w.optionalString("variant", weight.Variant, "")
		w.name("weight")
		w.b = strconv.AppendInt(w.b, int64(weight.Weight), 10)
		w.close('}')
	}
	w.close(']')
	if len(s.Ranges) > 0 {
		w.openField("ranges", '[')
		for _, r := range s.Ranges {
			w.open('{')
			w.optionalString("variant", r.Variant, "")
			w.integer("from", r.From)
			w.integer("to", r.To)
			w.optionalBool("down", r.Down)
			w.close('}')
		}
		w.close(']')
	}
	w.close('}')
}

// appendSegment is appendFlag for a segment.
func appendSegment(dst []byte, s *Segment, prose bool) []byte {
	w := &jsonWriter{b: dst}
	w.open('{')
	w.requiredString("key", s.Key)
	if prose {
		w.optionalString("name", s.Name, "")
		w.optionalString("description", s.Description, "")
		w.optionalString("owner", s.Owner, "")
		w.annotations(s.Annotations)
		w.endDates(s.Until)
	}
	w.optionalString("by", s.By, targetingKey)
	w.stringList("include", s.Include)
	w.stringList("exclude", s.Exclude)
	if len(s.Rules) > 0 {
		w.openField("rules", '[')
		for _, r := range s.Rules {
			w.open('{')
			w.clauses("if", r.If)
			w.close('}')
		}
		w.close(']')
	}
	w.close('}')
	return w.b
}
