package evaluator

import "strings"

// Operators returns the operators of a clause, in the order in which messages and the manual list them.
func Operators() []string {
	return []string{OpIn, OpStartsWith, OpEndsWith, OpContains, OpMatches, OpLess, OpLessEqual, OpGreater, OpGreaterEqual, OpBefore, OpAfter,
		OpSemverEqual, OpSemverLess, OpSemverLTE, OpSemverMore, OpSemverGTE, OpCIDR, OpShare, OpExists, OpSegment, OpPrerequisite,
		OpModulo, OpType, OpAny, OpAll, OpSome}
}

// otherNames is what people and other systems call operators, without hyphens, in lower case.
var otherNames = map[string]string{
	"=": OpIn, "==": OpIn, "eq": OpIn, "equal": OpIn, "equals": OpIn, "is": OpIn, "oneof": OpIn, "isoneof": OpIn, "inarray": OpIn, "inlist": OpIn,
	"prefix": OpStartsWith, "beginswith": OpStartsWith, "suffix": OpEndsWith, "contain": OpContains, "includes": OpContains, "substring": OpContains,
	"match": OpMatches, "regex": OpMatches, "regexp": OpMatches, "like": OpMatches,
	"<": OpLess, "lessthan": OpLess, "<=": OpLessEqual, "lessthanorequal": OpLessEqual,
	">": OpGreater, "greaterthan": OpGreater, ">=": OpGreaterEqual, "greaterthanorequal": OpGreaterEqual,
	"semver": OpSemverEqual, "semverequal": OpSemverEqual, "semverlessthan": OpSemverLess, "semvergreaterthan": OpSemverMore,
	"ip": OpCIDR, "iprange": OpCIDR, "subnet": OpCIDR, "isset": OpExists, "isdefined": OpExists, "present": OpExists,
	"percent": OpShare, "percentage": OpShare, "percentagesplit": OpShare, "bucket": OpShare, "fractional": OpShare, "sample": OpShare,
	"segmentmatch": OpSegment, "insegment": OpSegment, "group": OpSegment, "flag": OpPrerequisite, "dependency": OpPrerequisite,
	"%": OpModulo, "mod": OpModulo, "or": OpAny, "and": OpAll, "elemmatch": OpSome,
}

// opposites are names for the opposite of an operator. Others begin with not.
var opposites = map[string]string{"!=": OpIn, "<>": OpIn, "ne": OpIn, "neq": OpIn, "nin": OpIn, "isundefined": OpExists, "missing": OpExists,
	"semverne": OpSemverEqual}

// insteadOf says what to write for a name that is no operator; "" when nobody can tell.
func insteadOf(name string) string {
	name = strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(name))
	known := func(name string) string {
		for _, op := range Operators() {
			if strings.ReplaceAll(op, "-", "") == name {
				return op
			}
		}
		return otherNames[name]
	}
	if op := known(name); op != "" {
		return op
	}
	opposite := opposites[name]
	for _, not := range []string{"isnot", "doesnot", "not"} {
		if rest, ok := strings.CutPrefix(name, not); ok && opposite == "" {
			opposite = known(rest)
		}
	}
	if opposite == "" {
		return ""
	}
	return opposite + " with negate: true"
}
