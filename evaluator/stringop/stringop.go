// Package stringop describes how the operators that compare strings use their values, for the code that checks or parses such values.
package stringop

// Traits is a set of properties of an operator.
type Traits uint8

// The traits.
const (
	Literal Traits = 1 << iota // a value is plain text
	Pattern                    // a value is a regular expression
	AtStart                    // a value must match at the start of the attribute
	AtEnd                      // a value must match at its end
)

// operators has a row for each operator that accepts ignoreCase. A test in package evaluator checks that.
var operators = []struct {
	name   string
	traits Traits
}{
	{"in", Literal | AtStart | AtEnd},
	{"starts-with", Literal | AtStart},
	{"ends-with", Literal | AtEnd},
	{"contains", Literal},
	{"matches", Pattern},
}

// Has reports whether an operator has any of the traits.
func Has(operator string, traits Traits) bool {
	for _, o := range operators {
		if o.name == operator {
			return o.traits&traits != 0
		}
	}
	return false
}

// With returns the operators that have any of the traits.
func With(traits Traits) (names []string) {
	for _, o := range operators {
		if o.traits&traits != 0 {
			names = append(names, o.name)
		}
	}
	return names
}
