//go:build !nextversion

package evaluator

// NewestSchemaVersion is the newest schema version of definitions that this release reads.
const NewestSchemaVersion = schemaVersionPatterns

func nextReleaseOperator(string) *operator { return &unknownOperator }
