package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

const customersSegment = `{name: Customers, owner: sales, by: account_id, include: ["1", "2", "]"], exclude: ["9"],
  rules: [{if: [{attribute: plan, operator: in, values: [team]}]}]}`

func TestSegmentSet_KeepsAttributeAndNamesRemovals(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	definition, keys := hoisttest.WriteTempFile(t, "segment.yaml", customersSegment), hoisttest.WriteTempFile(t, "june.txt", "1\n3\n")
	mustRun(t, "segment", "set", "customers", "-f", definition)

	got := runHoist(t, "segment", "set", "customers", "--keys-from", keys, "--members-only")
	require.Zero(t, got.Code, got.Stderr)
	require.Contains(t, got.Stderr, "removed: segment customers loses 2 of its 3 included keys")
	require.NotContains(t, got.Stderr, "exclusion")
	stored := runHoist(t, "segment", "get", "customers", "-o", "json").Stdout
	for _, kept := range []string{`"Customers"`, `"sales"`, `"account_id"`, `"9"`, `"team"`, `"3"`} {
		require.Contains(t, stored, kept)
	}
	require.NotContains(t, stored, `"]"`)
	require.NotZero(t, runHoist(t, "segment", "set", "absent", "--keys-from", keys, "--members-only").Code)

	got = runHoist(t, "segment", "set", "customers", "--keys-from", keys, "--members-only=false")
	require.Contains(t, got.Stderr, "removed: segment customers loses 1 of its 1 exclusion; 1 of its 1 rule\n")
	require.Contains(t, runHoist(t, "segment", "get", "customers", "-o", "json").Stdout, `"account_id"`)

	got = runHoist(t, "segment", "set", "customers", "-f", writeTempFile(t, "bare.yaml", `include: ["3", "1"]`), "--members-only=false")
	require.Contains(t, got.Stderr, `loses its owner "sales"; its attribute "account_id", so its keys are compared with targetingKey`)
	require.NotContains(t, got.Stderr, "included key")
	require.NotContains(t, runHoist(t, "segment", "remove", "customers", "1").Stderr, "removed:")
}

func TestReplacingWrites_ListRemovedParts(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const bare = `key: pool, type: number, variants: [{key: small, value: 10}], default: small`
	full := hoisttest.WriteTempFile(t, "full.yaml",
		`flags: [{`+bare+`, owner: db, schema: {maximum: 100}, rules: [{id: staff, then: small}]}]`)
	files, definition := hoisttest.WriteTempFile(t, "bare.yaml", `flags: [{`+bare+`}]`),
		hoisttest.WriteTempFile(t, "flag.yaml", `{`+bare+`}`)
	const want = "flag pool loses rule staff" // it keeps its owner and its schema
	for _, args := range [][]string{
		{"flag", "set", "pool", "-f", definition, "--dry-run"},
		{"flag", "set", "pool", "-f", definition, "--change", "Simplify"},
		{"flag", "set", "pool", "-f", definition},
		{"apply", "-f", files},
	} {
		require.NotContains(t, runHoist(t, "apply", "-f", full, "--force").Stderr, "removed:")
		got := runHoist(t, append(args, "-o", "json")...)
		require.Zero(t, got.Code, got.Stderr)
		require.Contains(t, got.Stdout, "removed: flag pool loses", args)
		require.Equal(t, args[0] != "apply", strings.Contains(got.Stderr, "warning: removed: "+want), args)
	}
	mustRun(t, "apply", "-f", full, "--force")
	require.Contains(t, runHoist(t, "flag", "set", "pool", "-f", definition, "--owner", "", "--schema", "none").Stderr,
		`loses its owner "db"; its schema`)
}
