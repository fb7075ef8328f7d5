package evaluator

import "slices"

// FirstForm is the schema version ("form") of definitions in the first release. Each later schema version has the number of the state
// version that introduced it.
const FirstForm = 1

// Schema versions that added features.
const (
	formShare    = 3 // the operator share, and weights without a variant
	formDialects = 3 // hash profiles; as, scalar and nested clauses; modulo and type
)

// Form returns the oldest schema version that can represent f. A new field needs a case here, in formOf or in Segment.Form; operators
// declare their version in the operators table. Fields that Compiled.Record omits need none, because subscribers never receive them.
func (f *Flag) Form() int {
	form := FirstForm
	for i := range f.Rules {
		form = max(form, formOf(f.Rules[i].If), f.Rules[i].Then.Split.form())
	}
	if f.Default != nil && f.Default.Split != nil {
		form = max(form, HashForm(f.Default.Split.Hash))
	}
	return form
}

func (s *Split) form() int {
	switch {
	case s == nil:
		return FirstForm
	case s.fallsThrough():
		return max(formShare, HashForm(s.Hash))
	}
	return HashForm(s.Hash)
}

// HashForm returns the oldest schema version that validates the hash name as this release does.
func HashForm(hash string) int {
	if hash == "" || hash == HashMurmur3 || hash == HashRoxMD5 || !ValidHash(hash) {
		return FirstForm
	}
	return formDialects
}

// fallsThrough reports whether the split has a weight without a variant.
func (s *Split) fallsThrough() bool {
	return s != nil && slices.ContainsFunc(s.Weights, func(w Weight) bool { return w.Variant == "" })
}

// Form returns the oldest schema version that can represent s.
func (s *Segment) Form() int {
	form := FirstForm
	for i := range s.Rules {
		form = max(form, formOf(s.Rules[i].If))
	}
	return form
}

func formOf(clauses []Clause) int {
	form := FirstForm
	for c := range AllClauses(clauses) {
		form = max(form, findOperator(c.Operator).form)
		if c.As != "" || c.Hash != "" || c.Scalar || len(c.Clauses) > 0 {
			form = max(form, formDialects)
		}
	}
	return form
}

// Form returns the oldest schema version that can represent the effective flag.
func (c *Compiled) Form() int { return int(c.form) }

// Form returns the oldest schema version that can represent the segment.
func (c *CompiledSegment) Form() int { return int(c.form) }

// Untried returns the flag's record without the experiment and rollout rules that need a schema version after FirstForm, and the schema
// version of that record. A subscriber that cannot read those rules then serves the control to all users. Declared rules are kept, because
// removing one would serve its users a different variant.
func (c *Compiled) Untried() (record []byte, form int) {
	f, err := FlagOf(c.record)
	if err != nil {
		return c.record, c.Form() // unreachable: the record was compiled before
	}
	f.Rules = slices.DeleteFunc(f.Rules, func(r Rule) bool { return r.Then.Label != "" && formOf(r.If) > FirstForm })
	return flagRecord(f, false), f.Form()
}

// Plain returns the record of a flag with a Constant result, such as a killed or disabled flag, in schema version FirstForm. It omits the
// rules and prerequisites, which do not affect the result.
func (c *Compiled) Plain() []byte {
	f, err := FlagOf(c.record)
	if err != nil {
		return c.record // unreachable: the record was compiled before
	}
	// Copy only known fields, so that fields of later schema versions are omitted.
	plain := Flag{
		Key: f.Key, Kind: f.Kind, Type: f.Type, Metadata: f.Metadata, Archived: f.Archived, ClientVisible: f.ClientVisible,
		Value: f.Value, Enabled: f.Enabled, Variants: f.Variants, Off: f.Off, Default: f.Default,
	}
	if !f.Enabled && f.Default != nil && f.Default.Split != nil {
		plain.Default = &Serve{Variant: f.Variants[0].Key} // never served, and the split may need a later schema version
	}
	return flagRecord(&plain, false)
}
