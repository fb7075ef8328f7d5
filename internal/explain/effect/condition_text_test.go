package effect

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

func TestCondition_WordsEveryClause(t *testing.T) {
	for _, c := range []struct{ clause, want string }{
		{`"attribute":"country","operator":"in","values":["DE","AT","CH"]`, "country is DE, AT or CH"},
		{`"attribute":"n","operator":"in","values":[1,2,3,4,5],"negate":true`, "n is not 1, 2, 3 or 2 more"},
		{`"attribute":"id","operator":"in","values":["5","a or b",""]`, `id is "5", "a or b" or ""`},
		{`"attribute":"age","operator":"lt","values":[18],"negate":true,"ifMissing":true`, "not (age is less than 18) (or missing)"},
		{`"attribute":"app","operator":"semver-lt","values":["3.2.0"]`, "app is older than version 3.2.0"},
		{`"attribute":"email","operator":"ends-with","values":["@a.test"],"ignoreCase":true`, "email ends with @a.test (ignoring case)"},
		{`"attribute":"cart","operator":"gt","values":[2],"as":"size"`, "the size of cart is more than 2"},
		{`"attribute":"email","operator":"exists","negate":true`, "email is not set"},
		{`"attribute":"id","operator":"modulo","values":[10,3]`, "id modulo 10 is 3"},
		{`"attribute":"api","operator":"prerequisite","values":["on"],"negate":true`, "flag api does not serve on (unless it is killed or disabled)"},
		{`"operator":"segment","values":["beta"],"negate":true`, "the user is not in segment beta"},
		{`"operator":"any","clauses":[{"attribute":"a","operator":"exists"},{"operator":"segment","values":["b"]}]`,
			"(a is set or the user is in segment b)"},
		{`"operator":"all","clauses":[{"attribute":"a","operator":"exists"},{"attribute":"b","operator":"exists"}],"negate":true`,
			"not ((a is set and b is set))"},
		{`"attribute":"cart","operator":"some","clauses":[{"attribute":"price","operator":"gt","values":[5]}]`,
			"some element of cart matches (price is more than 5)"},
		{`"attribute":"id","operator":"type","values":["string","number"]`, "id is of type string or number"},
		{`"attribute":"targetingKey","operator":"share","values":["10%","20-35%"]`, "the user is in a sample of 25 %"},
		{`"attribute":"org","operator":"share","values":["10%"],"negate":true`, "the user is outside a sample of 10 % by org"},
		{`"attribute":"org","operator":"share"`, "the user is in a sample of users by org"},
		{`"attribute":"age","operator":"gt","values":[5],"as":"number","scalar":true`,
			"age is more than 5 (read as number) (not in a list)"},
		{`"attribute":"zip","operator":"starts-with","values":["5"]`, "zip starts with 5"},
	} {
		flag, err := evaluator.DecodeFlag([]byte(`{"key":"f","type":"boolean","rules":[{"id":"r","if":[{` + c.clause + `}],"then":{}}]}`))
		require.NoError(t, err, c.clause)
		assert.Equal(t, c.want, Condition(flag.Rules[0].If[0], 3))
	}
}
