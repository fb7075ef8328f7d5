package evaluator

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator/pattern"
)

// FirstSchemaVersion is the schema version ("form") of definitions in the first release. Each later schema version has the number of the
// state version that introduced it.
const FirstSchemaVersion = 1

// Schema versions that added features.
const (
	schemaVersionShare    = 3  // the operator share, and weights without a variant
	schemaVersionDialects = 3  // hash profiles; as, scalar and nested clauses; modulo and type
	schemaVersionPatterns = 13 // more and larger patterns; see patternLimitsOf
)

// SchemaVersion returns the oldest schema version that can represent f. A new field needs a case here, in schemaVersionOf or in
// Segment.SchemaVersion; operators declare their version in the operators table. Fields that Compiled.Record omits need none, because
// subscribers never receive them.
func (f *Flag) SchemaVersion() int {
	schemaVersion := FirstSchemaVersion
	var patterns patternCounter
	for i := range f.Rules {
		clauses := f.Rules[i].If
		schemaVersion = max(schemaVersion, schemaVersionOf(clauses), patterns.add(clauses), f.Rules[i].Then.Split.schemaVersion())
	}
	if f.Default != nil && f.Default.Split != nil {
		schemaVersion = max(schemaVersion, HashSchemaVersion(f.Default.Split.Hash))
	}
	return schemaVersion
}

func (s *Split) schemaVersion() int {
	switch {
	case s == nil:
		return FirstSchemaVersion
	case s.fallsThrough():
		return max(schemaVersionShare, HashSchemaVersion(s.Hash))
	}
	return HashSchemaVersion(s.Hash)
}

// HashSchemaVersion returns the oldest schema version that validates the hash name as this release does.
func HashSchemaVersion(hash string) int {
	if hash == "" || hash == HashMurmur3 || hash == HashRoxMD5 || !ValidHash(hash) {
		return FirstSchemaVersion
	}
	return schemaVersionDialects
}

// fallsThrough reports whether the split has a weight without a variant.
func (s *Split) fallsThrough() bool {
	return s != nil && slices.ContainsFunc(s.Weights, func(w Weight) bool { return w.Variant == "" })
}

// SchemaVersion returns the oldest schema version that can represent s.
func (s *Segment) SchemaVersion() int {
	schemaVersion := FirstSchemaVersion
	var patterns patternCounter
	for i := range s.Rules {
		schemaVersion = max(schemaVersion, schemaVersionOf(s.Rules[i].If), patterns.add(s.Rules[i].If))
	}
	return schemaVersion
}

// patternCounter counts the patterns of one definition.
type patternCounter int

// add counts the patterns in clauses, and returns the oldest schema version whose limits allow them.
func (count *patternCounter) add(clauses []Clause) int {
	limits := patternLimitsOf(FirstSchemaVersion)
	for c := range AllClauses(clauses) {
		if c.Operator != OpMatches {
			continue
		}
		if *count += patternCounter(len(c.Values)); int(*count) > limits.count {
			return schemaVersionPatterns
		}
		for _, v := range c.Values {
			if len(v.text) > MaxPatternBytes { // invalid in every version
				continue
			}
			if size, err := pattern.Measure(patternText(v.text, c.IgnoreCase)); err == nil && size.Instructions > limits.cost {
				return schemaVersionPatterns
			}
		}
	}
	return FirstSchemaVersion
}

func schemaVersionOf(clauses []Clause) int {
	schemaVersion := FirstSchemaVersion
	for c := range AllClauses(clauses) {
		schemaVersion = max(schemaVersion, findOperator(c.Operator).schemaVersion)
		if c.As != "" || c.Hash != "" || c.Scalar || len(c.Clauses) > 0 {
			schemaVersion = max(schemaVersion, schemaVersionDialects)
		}
	}
	return schemaVersion
}

// SchemaVersion returns the oldest schema version that can represent the effective flag.
func (c *Compiled) SchemaVersion() int { return int(c.schemaVersion) }

// SchemaVersion returns the oldest schema version that can represent the segment.
func (c *CompiledSegment) SchemaVersion() int { return int(c.schemaVersion) }

// RecordWithoutNewerRules returns the flag's record without the experiment and rollout rules that need a schema version after
// FirstSchemaVersion, and the schema version of that record. A subscriber that cannot read those rules then serves the control to all
// users. Declared rules are kept, because removing one would serve its users a different variant.
func (c *Compiled) RecordWithoutNewerRules() (record []byte, schemaVersion int) {
	f, err := FlagOf(c.record)
	if err != nil {
		return c.record, c.SchemaVersion() // unreachable: the record was compiled before
	}
	f.Rules = slices.DeleteFunc(f.Rules, func(r Rule) bool { return r.Then.Label != "" && schemaVersionOf(r.If) > FirstSchemaVersion })
	return flagRecord(f, false), f.SchemaVersion()
}

// ConstantRecord returns the record of a flag with a Constant result, such as a killed or disabled flag, in schema version
// FirstSchemaVersion. It omits the rules and prerequisites, which do not affect the result.
func (c *Compiled) ConstantRecord() []byte {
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
