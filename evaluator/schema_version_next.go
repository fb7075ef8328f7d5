//go:build nextversion

package evaluator

// The build tag nextversion simulates the next release in upgrade tests. It adds one operator, present, which is an alias of exists.

// NewestSchemaVersion is the schema version of the simulated release.
const NewestSchemaVersion = schemaVersionPatterns + 1

func nextReleaseOperator(name string) *operator {
	if name != "present" {
		return &unknownOperator
	}
	return &operator{name: name, schemaVersion: NewestSchemaVersion, options: optAttribute}
}
