package evaluator

import "math"

// readFlag reads the flag at the beginning of data; false means that the library has to look at it. Unless own, the
// flag's texts are the bytes of data, which then must never change.
func readFlag(data []byte, own bool) (f *Flag, rest []byte, ok bool) {
	r := reader{scanner: scanner{data: data, own: own}}
	f = new(Flag)
	r.flag(f)
	if r.failed {
		return nil, nil, false
	}
	return f, data[r.pos:], true
}

// flag asks for the members in the order in which Canonical writes them. One that is unknown or out of order is left standing, and then
// the closing bracket is not where it should be.
func (r *reader) flag(f *Flag) {
	if r.byte('{'); r.member("key") {
		f.Key = r.text()
	}
	if r.member("kind") {
		f.Kind = Kind(r.text())
	}
	if r.member("type") {
		f.Type = Type(r.text())
	}
	r.about(f)
	if r.member("value") {
		f.Value = r.pointer()
	}
	f.Enabled = r.member("enabled") && r.truth()
	if r.member("variants") {
		f.Variants = r.variants()
	}
	if r.member("off") {
		f.Off = r.variant(f.Variants)
	}
	if r.member("prerequisites") {
		f.Prerequisites = r.prerequisites()
	}
	if r.member("rules") {
		f.Rules = r.rules(f.Variants)
	}
	if r.member("default") {
		serve := r.serve(f.Variants)
		f.Default = &serve
	}
	r.byte('}')
}

// about takes what does not take part in evaluation.
func (r *reader) about(f *Flag) {
	if r.member("name") {
		f.Name = r.text()
	}
	if r.member("description") {
		f.Description = r.text()
	}
	if r.member("owner") {
		f.Owner = r.text()
	}
	if r.member("tags") {
		f.Tags = r.texts()
	}
	if r.member("annotations") {
		f.Annotations = r.annotations()
	}
	if r.member("metadata") {
		f.Metadata = r.metadata()
	}
	f.Temporary = r.member("temporary") && r.truth()
	if r.member("expires") {
		f.Expires = r.text()
	}
	f.Archived = r.member("archived") && r.truth()
	f.ClientVisible = r.member("clientVisible") && r.truth()
}

// variants, like the other lists, collects in a room on the stack first: kept then takes just the memory it needs.
func (r *reader) variants() []Variant {
	var room [4]Variant
	list := room[:0]
	for more := r.begin('['); more; more = r.next(']') {
		var v Variant
		if r.byte('{'); r.member("key") {
			v.Key = r.text()
		}
		if r.member("value") {
			v.Value = r.pointer()
		}
		r.byte('}')
		list = append(list, v)
	}
	return kept(list)
}

func (r *reader) prerequisites() (list []Prerequisite) {
	for more := r.begin('['); more; more = r.next(']') {
		var p Prerequisite
		if r.byte('{'); r.member("flag") {
			p.Flag = r.text()
		}
		if r.member("variants") {
			p.Variants = r.texts()
		}
		r.byte('}')
		list = append(list, p)
	}
	return list
}

func (r *reader) rules(variants []Variant) []Rule {
	var room [2]Rule
	list := room[:0]
	for more := r.begin('['); more; more = r.next(']') {
		var rule Rule
		if r.byte('{'); r.member("id") {
			rule.ID = r.text()
		}
		if r.member("description") {
			rule.Description = r.text()
		}
		if r.member("if") {
			rule.If = r.clauses(0)
		}
		if r.member("then") {
			rule.Then = r.serve(variants)
		}
		r.byte('}')
		list = append(list, rule)
	}
	return kept(list)
}

func (r *reader) clauses(depth int) []Clause {
	var room [2]Clause
	list := room[:0]
	for more := r.begin('['); more; more = r.next(']') {
		var c Clause
		if r.byte('{'); r.member("attribute") {
			c.Attribute = r.text()
		}
		if r.member("operator") {
			c.Operator = r.text()
		}
		if r.member("values") {
			c.Values = r.values()
		}
		c.Negate = r.member("negate") && r.truth()
		c.IfMissing = r.member("ifMissing") && r.truth()
		c.Coerce = r.member("coerce") && r.truth()
		c.IgnoreCase = r.member("ignoreCase") && r.truth()
		if r.member("salt") {
			c.Salt = r.text()
		}
		if r.member("hash") {
			c.Hash = r.text()
		}
		if r.member("as") {
			c.As = r.text()
		}
		c.Scalar = r.member("scalar") && r.truth()
		if depth < maxGroupDepth && r.member("clauses") {
			c.Clauses = r.clauses(depth + 1)
		}
		r.byte('}')
		list = append(list, c)
	}
	return kept(list)
}

func (r *reader) serve(variants []Variant) (s Serve) {
	if r.byte('{'); r.member("variant") {
		s.Variant = r.variant(variants)
	}
	if r.member("split") {
		s.Split = r.split(variants)
	}
	if r.member("label") {
		s.Label = r.text()
	}
	r.byte('}')
	return s
}

func (r *reader) split(variants []Variant) *Split {
	s := new(Split)
	if r.byte('{'); r.member("by") {
		s.By = r.text()
	}
	if r.member("salt") {
		s.Salt = r.text()
	}
	if r.member("hash") {
		s.Hash = r.text()
	}
	if r.member("missing") {
		s.Missing = r.variant(variants)
	}
	if r.member("weights") {
		s.Weights = r.weights(variants)
	}
	if r.member("ranges") {
		s.Ranges = r.ranges(variants)
	}
	r.byte('}')
	return s
}

func (r *reader) weights(variants []Variant) []Weight {
	var room [4]Weight
	list := room[:0]
	for more := r.begin('['); more; more = r.next(']') {
		var w Weight
		if r.byte('{'); r.member("variant") {
			w.Variant = r.variant(variants)
		}
		if r.member("weight") {
			weight := r.integer()
			w.Weight, r.failed = int(weight), r.failed || weight > math.MaxInt32
		}
		r.byte('}')
		list = append(list, w)
	}
	return kept(list)
}

func (r *reader) ranges(variants []Variant) []Range {
	var room [4]Range
	list := room[:0]
	for more := r.begin('['); more; more = r.next(']') {
		var one Range
		if r.byte('{'); r.member("variant") {
			one.Variant = r.variant(variants)
		}
		if r.member("from") {
			one.From = r.integer()
		}
		if r.member("to") {
			one.To = r.integer()
		}
		one.Down = r.member("down") && r.truth()
		r.byte('}')
		list = append(list, one)
	}
	return kept(list)
}

// readSegment is readFlag for a segment.
func readSegment(data []byte, own bool) (s *Segment, rest []byte, ok bool) {
	r := reader{scanner: scanner{data: data, own: own}}
	s = new(Segment)
	r.segment(s)
	if r.failed {
		return nil, nil, false
	}
	return s, data[r.pos:], true
}

// segment is what flag is, for a segment.
func (r *reader) segment(s *Segment) {
	if r.byte('{'); r.member("key") {
		s.Key = r.text()
	}
	if r.member("name") {
		s.Name = r.text()
	}
	if r.member("description") {
		s.Description = r.text()
	}
	if r.member("annotations") {
		s.Annotations = r.annotations()
	}
	if r.member("by") {
		s.By = r.text()
	}
	if r.member("include") {
		s.Include = r.texts()
	}
	if r.member("exclude") {
		s.Exclude = r.texts()
	}
	if r.member("rules") {
		s.Rules = r.segmentRules()
	}
	r.byte('}')
}

func (r *reader) segmentRules() (list []SegmentRule) {
	for more := r.begin('['); more; more = r.next(']') {
		var rule SegmentRule
		if r.byte('{'); r.member("if") {
			rule.If = r.clauses(0)
		}
		r.byte('}')
		list = append(list, rule)
	}
	return list
}
