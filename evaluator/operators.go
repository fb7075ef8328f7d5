package evaluator

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator/message"
)

// The operators of a clause. There are no negated operators; use Clause.Negate.
const (
	OpIn           = "in" // equal to one of the values, and of the same type
	OpStartsWith   = "starts-with"
	OpEndsWith     = "ends-with"
	OpContains     = "contains"
	OpMatches      = "matches" // an RE2 pattern matches anywhere in the string
	OpLess         = "lt"      // numbers
	OpLessEqual    = "lte"
	OpGreater      = "gt"
	OpGreaterEqual = "gte"
	OpBefore       = "before" // times: RFC 3339, or milliseconds since 1970
	OpAfter        = "after"
	OpSemverEqual  = "semver-eq" // semantic versions
	OpSemverLess   = "semver-lt"
	OpSemverLTE    = "semver-lte"
	OpSemverMore   = "semver-gt"
	OpSemverGTE    = "semver-gte"
	OpCIDR         = "cidr"         // an IP address lies in one of the prefixes
	OpShare        = "share"        // the attribute's bucket for Salt is in one of the percentage ranges
	OpExists       = "exists"       // the attribute is present and not null
	OpSegment      = "segment"      // the context belongs to one of the segments
	OpPrerequisite = "prerequisite" // another flag serves one of the variants
	OpModulo       = "modulo"       // the number modulo the first value equals the second value
	OpType         = "type"         // the attribute is a string, number, boolean, list or object
	OpAny          = "any"          // one of Clauses is true
	OpAll          = "all"          // each of Clauses is true
	OpSome         = "some"         // some element of a list matches all of Clauses; see Item
)

// operator describes one clause operator. Validation, compilation, schema versions and Explain read it; evaluation does not.
type operator struct {
	name          string
	schemaVersion int                   // schema version that introduced it
	values        valueType             // what Clause.Values holds
	options       options               // the other fields of Clause that it accepts
	as            []string              // the values of Clause.As that it accepts
	reads         string                // the attribute values that it can compare, as Explain words it
	newMatcher    func(*Clause) matcher // nil if compileClause and relationHolds implement the operator
	aliases       []string              // names in other systems, in lower case and without separators; suggested for an unknown operator
	negations     []string              // likewise, for the operator with negate: true
}

// valueType selects how checker.clauseValue validates the values of a clause.
type valueType uint8

const (
	noValues valueType = iota
	scalarValues
	stringValues
	patternValues
	numberValues
	timeValues
	versionValues
	prefixValues
	percentageValues
	keyValues
	typeNameValues
)

// options is a set of optional fields of Clause.
type options uint8

const (
	optAttribute options = 1 << iota
	optIfMissing
	optScalar
	optCoerce
	optIgnoreCase
	optSalt // and Hash
	optClauses

	optsLookup     = optAttribute | optIfMissing
	optsComparison = optsLookup | optScalar | optCoerce
	optsString     = optsComparison | optIgnoreCase
)

func (o *operator) accepts(field options) bool { return o.options&field != 0 }

// operators lists every operator, in the order of error messages and the manual. See "Add an operator" in ARCHITECTURE.md.
var operators = []operator{
	{name: OpIn, schemaVersion: FirstSchemaVersion, values: scalarValues, options: optsString, as: []string{AsNumber, AsSize},
		reads: "a string, a number or a boolean", newMatcher: newInMatcher,
		aliases:   []string{"=", "==", "eq", "equal", "equals", "is", "oneof", "isoneof", "inarray", "inlist"},
		negations: []string{"!=", "<>", "ne", "neq", "nin"}},
	stringOperator(OpStartsWith, FirstSchemaVersion, "prefix", "beginswith"),
	stringOperator(OpEndsWith, FirstSchemaVersion, "suffix"),
	stringOperator(OpContains, FirstSchemaVersion, "contain", "includes", "substring"),
	{name: OpMatches, schemaVersion: FirstSchemaVersion, values: patternValues, options: optsString,
		reads: "a string of at most 512 bytes", newMatcher: newPatternMatcher, aliases: []string{"match", "regex", "regexp", "like"}},
	numberOperator(OpLess, FirstSchemaVersion, "<", "lessthan"),
	numberOperator(OpLessEqual, FirstSchemaVersion, "<=", "lessthanorequal"),
	numberOperator(OpGreater, FirstSchemaVersion, ">", "greaterthan"),
	numberOperator(OpGreaterEqual, FirstSchemaVersion, ">=", "greaterthanorequal"),
	timeOperator(OpBefore, FirstSchemaVersion),
	timeOperator(OpAfter, FirstSchemaVersion),
	versionOperator(OpSemverEqual, FirstSchemaVersion, "semver", "semverequal").negatedAs("semverne"),
	versionOperator(OpSemverLess, FirstSchemaVersion, "semverlessthan"),
	versionOperator(OpSemverLTE, FirstSchemaVersion),
	versionOperator(OpSemverMore, FirstSchemaVersion, "semvergreaterthan"),
	versionOperator(OpSemverGTE, FirstSchemaVersion),
	{name: OpCIDR, schemaVersion: FirstSchemaVersion, values: prefixValues, options: optsComparison,
		reads: "an IP address such as 10.1.2.3", newMatcher: newAddressMatcher, aliases: []string{"ip", "iprange", "subnet"}},
	{name: OpShare, schemaVersion: schemaVersionShare, values: percentageValues, options: optsLookup | optScalar | optSalt,
		reads: "a string, an integer or a boolean", newMatcher: newShareMatcher,
		aliases: []string{"percent", "percentage", "percentagesplit", "bucket", "fractional", "sample"}},
	{name: OpExists, schemaVersion: FirstSchemaVersion, options: optAttribute,
		aliases: []string{"isset", "isdefined", "present"}, negations: []string{"isundefined", "missing"}},
	{name: OpSegment, schemaVersion: FirstSchemaVersion, values: keyValues, aliases: []string{"segmentmatch", "insegment", "group"}},
	{
		name:          OpPrerequisite,
		schemaVersion: FirstSchemaVersion,
		values:        keyValues,
		options:       optsLookup,
		aliases:       []string{"flag", "dependency"},
	},
	{
		name:          OpModulo,
		schemaVersion: schemaVersionDialects,
		values:        numberValues,
		options:       optsLookup | optScalar,
		as:            []string{AsNumber, AsSize},
		reads:         "a number",
		newMatcher:    newModuloMatcher,
		aliases:       []string{"%", "mod"},
	},
	{name: OpType, schemaVersion: schemaVersionDialects, values: typeNameValues, options: optsLookup},
	{name: OpAny, schemaVersion: schemaVersionDialects, options: optClauses, aliases: []string{"or"}},
	{name: OpAll, schemaVersion: schemaVersionDialects, options: optClauses, aliases: []string{"and"}},
	{name: OpSome, schemaVersion: schemaVersionDialects, options: optsLookup | optClauses, aliases: []string{"elemmatch"}},
}

func stringOperator(name string, schemaVersion int, aliases ...string) operator {
	return operator{
		name:          name,
		schemaVersion: schemaVersion,
		values:        stringValues,
		options:       optsString,
		reads:         "a text",
		newMatcher:    newAffixMatcher,
		aliases:       aliases,
	}
}

func numberOperator(name string, schemaVersion int, aliases ...string) operator {
	return operator{
		name:          name,
		schemaVersion: schemaVersion,
		values:        numberValues,
		options:       optsComparison,
		as:            []string{AsNumber, AsSize, AsText},
		reads:         "a number",
		newMatcher:    newNumberMatcher,
		aliases:       aliases,
	}
}

func timeOperator(name string, schemaVersion int) operator {
	return operator{name: name, schemaVersion: schemaVersion, values: timeValues, options: optsComparison,
		reads: "a time such as 2025-05-13T10:00:00Z, or milliseconds since 1970", newMatcher: newInstantMatcher}
}

func versionOperator(name string, schemaVersion int, aliases ...string) operator {
	return operator{
		name:          name,
		schemaVersion: schemaVersion,
		values:        versionValues,
		options:       optsComparison,
		as:            []string{AsFullVersion, AsTaggedVersion, AsPaddedVersion},
		reads:         "a version such as 2.1.0",
		newMatcher:    newVersionMatcher,
		aliases:       aliases,
	}
}

func (o operator) negatedAs(names ...string) operator {
	o.negations = names
	return o
}

// unknownOperator accepts no fields and has no matcher.
var unknownOperator = operator{schemaVersion: FirstSchemaVersion}

// findOperator returns the operator with that name, or &unknownOperator. The caller must not modify it.
func findOperator(name string) *operator {
	for i := range operators {
		if operators[i].name == name {
			return &operators[i]
		}
	}
	return nextReleaseOperator(name)
}

// Operators returns the operators of a clause, in the order in which messages and the manual list them.
func Operators() []string { return operatorNames(NewestSchemaVersion) }

// operatorNames returns the names of the operators that a schema version has.
func operatorNames(schemaVersion int) []string {
	var names []string
	for i := range operators {
		if operators[i].schemaVersion <= schemaVersion {
			names = append(names, operators[i].name)
		}
	}
	return names
}

// suggestOperator returns the operator of a schema version that an unknown name probably means, or "" if there is none.
func suggestOperator(name string, schemaVersion int) (instead string, negated bool) {
	name = strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(name))
	for i := range operators {
		if o := &operators[i]; o.schemaVersion <= schemaVersion && o.isCalled(name) {
			return o.name, false
		}
	}
	for i := range operators {
		if o := &operators[i]; o.schemaVersion <= schemaVersion && o.isNegationCalled(name) {
			return o.name, true
		}
	}
	return "", false
}

func (o *operator) isCalled(name string) bool {
	return strings.ReplaceAll(o.name, "-", "") == name || slices.Contains(o.aliases, name)
}

func (o *operator) isNegationCalled(name string) bool {
	return slices.Contains(o.negations, name) || slices.ContainsFunc([]string{"isnot", "doesnot", "not"}, func(prefix string) bool {
		rest, ok := strings.CutPrefix(name, prefix)
		return ok && o.isCalled(rest)
	})
}

// operatorHint lists the operators for an error about an unknown one. State versions 1 to 3 hash this error, so its stored wording omits
// operators that came later.
func operatorHint(unknown string) message.Text {
	hint := func(schemaVersion int) message.Text {
		names := strings.Join(operatorNames(schemaVersion), ", ")
		if instead, negated := suggestOperator(unknown, schemaVersion); negated {
			return message.Format("use %s with negate: true; valid operators: %s", instead, names)
		} else if instead != "" {
			return message.Format("use %s; valid operators: %s", instead, names)
		}
		return message.Format("use one of %s", names)
	}
	return message.Text{Current: hint(NewestSchemaVersion).Current, Stored: hint(schemaVersionDialects).Stored}
}
