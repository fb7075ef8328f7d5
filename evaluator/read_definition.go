package evaluator

import "math"

// readFlag decodes a canonical flag from the start of data. If ok is false, the caller must fall back to the JSON library. Unless own is
// set, the flag's strings point into data, which must then never be modified.
func readFlag(data []byte, own bool) (f *Flag, rest []byte, ok bool) {
	r := reader{scanner: scanner{data: data, copyStrings: own}}
	f = new(Flag)
	r.flag(f)
	if r.failed {
		return nil, nil, false
	}
	return f, data[r.pos:], true
}

// flag reads the fields in the order in which Canonical writes them. An unknown or misplaced field is not consumed, so reading the closing
// brace fails.
func (r *reader) flag(f *Flag) {
	if r.expect('{'); r.field("key") {
		f.Key = r.text()
	}
	if r.field("kind") {
		f.Kind = Kind(r.text())
	}
	if r.field("type") {
		f.Type = Type(r.text())
	}
	r.descriptiveFields(f)
	if r.field("value") {
		f.Value = r.pointer()
	}
	f.Enabled = r.field("enabled") && r.boolean()
	if r.field("variants") {
		f.Variants = r.variants()
	}
	if r.field("off") {
		f.Off = r.variant(f.Variants)
	}
	if r.field("prerequisites") {
		f.Prerequisites = r.prerequisites()
	}
	if r.field("rules") {
		f.Rules = r.rules(f.Variants)
	}
	if r.field("default") {
		serve := r.serve(f.Variants)
		f.Default = &serve
	}
	r.expect('}')
}

// descriptiveFields reads the fields from name to clientVisible.
func (r *reader) descriptiveFields(f *Flag) {
	if r.field("name") {
		f.Name = r.text()
	}
	if r.field("description") {
		f.Description = r.text()
	}
	if r.field("owner") {
		f.Owner = r.text()
	}
	if r.field("tags") {
		f.Tags = r.stringList()
	}
	if r.field("annotations") {
		f.Annotations = r.stringMap()
	}
	if r.field("schema") {
		f.Schema = r.pointer()
	}
	if r.field("until") {
		f.Until = r.stringMap()
	}
	if r.field("metadata") {
		f.Metadata = r.metadata()
	}
	f.Temporary = r.field("temporary") && r.boolean()
	if r.field("expires") {
		f.Expires = r.text()
	}
	f.Archived = r.field("archived") && r.boolean()
	f.ClientVisible = r.field("clientVisible") && r.boolean()
}

// variants reads the variant list. Like the other list readers, it collects items in a stack buffer and returns an exactly sized copy.
func (r *reader) variants() []Variant {
	var buf [4]Variant
	list := buf[:0]
	for more := r.begin('['); more; more = r.next(']') {
		var v Variant
		if r.expect('{'); r.field("key") {
			v.Key = r.text()
		}
		if r.field("value") {
			v.Value = r.pointer()
		}
		r.expect('}')
		list = append(list, v)
	}
	return exactCopy(list)
}

func (r *reader) prerequisites() (list []Prerequisite) {
	for more := r.begin('['); more; more = r.next(']') {
		var p Prerequisite
		if r.expect('{'); r.field("flag") {
			p.Flag = r.text()
		}
		if r.field("variants") {
			p.Variants = r.stringList()
		}
		r.expect('}')
		list = append(list, p)
	}
	return list
}

func (r *reader) rules(variants []Variant) []Rule {
	var buf [2]Rule
	list := buf[:0]
	for more := r.begin('['); more; more = r.next(']') {
		var rule Rule
		if r.expect('{'); r.field("id") {
			rule.ID = r.text()
		}
		if r.field("description") {
			rule.Description = r.text()
		}
		rule.Disabled = r.field("disabled") && r.boolean()
		if r.field("if") {
			rule.If = r.clauses(0)
		}
		if r.field("then") {
			rule.Then = r.serve(variants)
		}
		r.expect('}')
		list = append(list, rule)
	}
	return exactCopy(list)
}

func (r *reader) clauses(depth int) []Clause {
	var buf [2]Clause
	list := buf[:0]
	for more := r.begin('['); more; more = r.next(']') {
		var c Clause
		if r.expect('{'); r.field("attribute") {
			c.Attribute = r.text()
		}
		if r.field("operator") {
			c.Operator = r.text()
		}
		if r.field("values") {
			c.Values = r.values()
		}
		c.Negate = r.field("negate") && r.boolean()
		c.IfMissing = r.field("ifMissing") && r.boolean()
		c.Coerce = r.field("coerce") && r.boolean()
		c.IgnoreCase = r.field("ignoreCase") && r.boolean()
		if r.field("salt") {
			c.Salt = r.text()
		}
		if r.field("hash") {
			c.Hash = r.text()
		}
		if r.field("as") {
			c.As = r.text()
		}
		c.Scalar = r.field("scalar") && r.boolean()
		if depth < maxGroupDepth && r.field("clauses") {
			c.Clauses = r.clauses(depth + 1)
		}
		r.expect('}')
		list = append(list, c)
	}
	return exactCopy(list)
}

func (r *reader) serve(variants []Variant) (s Serve) {
	if r.expect('{'); r.field("variant") {
		s.Variant = r.variant(variants)
	}
	if r.field("split") {
		s.Split = r.split(variants)
	}
	if r.field("label") {
		s.Label = r.text()
	}
	r.expect('}')
	return s
}

func (r *reader) split(variants []Variant) *Split {
	s := new(Split)
	if r.expect('{'); r.field("by") {
		s.By = r.text()
	}
	if r.field("salt") {
		s.Salt = r.text()
	}
	if r.field("hash") {
		s.Hash = r.text()
	}
	if r.field("missing") {
		s.Missing = r.variant(variants)
	}
	if r.field("weights") {
		s.Weights = r.weights(variants)
	}
	if r.field("ranges") {
		s.Ranges = r.ranges(variants)
	}
	r.expect('}')
	return s
}

func (r *reader) weights(variants []Variant) []Weight {
	var buf [4]Weight
	list := buf[:0]
	for more := r.begin('['); more; more = r.next(']') {
		var w Weight
		if r.expect('{'); r.field("variant") {
			w.Variant = r.variant(variants)
		}
		if r.field("weight") {
			weight := r.integer()
			w.Weight, r.failed = int(weight), r.failed || weight > math.MaxInt32
		}
		r.expect('}')
		list = append(list, w)
	}
	return exactCopy(list)
}

func (r *reader) ranges(variants []Variant) []Range {
	var buf [4]Range
	list := buf[:0]
	for more := r.begin('['); more; more = r.next(']') {
		var one Range
		if r.expect('{'); r.field("variant") {
			one.Variant = r.variant(variants)
		}
		if r.field("from") {
			one.From = r.integer()
		}
		if r.field("to") {
			one.To = r.integer()
		}
		one.Down = r.field("down") && r.boolean()
		r.expect('}')
		list = append(list, one)
	}
	return exactCopy(list)
}

// readSegment is readFlag for a segment.
func readSegment(data []byte, own bool) (s *Segment, rest []byte, ok bool) {
	r := reader{scanner: scanner{data: data, copyStrings: own}}
	s = new(Segment)
	r.segment(s)
	if r.failed {
		return nil, nil, false
	}
	return s, data[r.pos:], true
}

// segment reads the fields of a segment in canonical order.
func (r *reader) segment(s *Segment) {
	if r.expect('{'); r.field("key") {
		s.Key = r.text()
	}
	if r.field("name") {
		s.Name = r.text()
	}
	if r.field("description") {
		s.Description = r.text()
	}
	if r.field("owner") {
		s.Owner = r.text()
	}
	if r.field("annotations") {
		s.Annotations = r.stringMap()
	}
	if r.field("until") {
		s.Until = r.stringMap()
	}
	if r.field("by") {
		s.By = r.text()
	}
	if r.field("include") {
		s.Include = r.stringList()
	}
	if r.field("exclude") {
		s.Exclude = r.stringList()
	}
	if r.field("rules") {
		s.Rules = r.segmentRules()
	}
	r.expect('}')
}

func (r *reader) segmentRules() (list []SegmentRule) {
	for more := r.begin('['); more; more = r.next(']') {
		var rule SegmentRule
		if r.expect('{'); r.field("if") {
			rule.If = r.clauses(0)
		}
		r.expect('}')
		list = append(list, rule)
	}
	return list
}
