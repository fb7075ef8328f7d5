package condition

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCondition_RejectsUnboundedRunTime(t *testing.T) {
	for _, text := range []string{
		"any(result, # > 1)", "any(result, # > 1) && count(result, # > 2) < 3", "all(filter(result, # > 0), # < 5)",
	} {
		_, err := Compile(text)
		require.NoError(t, err, text)
	}
	for _, text := range []string{"any(result, any(result, # > 1))", "1 + count(result, # > sum(map(result, # + 1))) > 2"} {
		_, err := Compile(text)
		require.ErrorIs(t, err, errNested, text)
	}
}

// An editor writes the plan and the leader evaluates it, so a condition that exhausts memory would crash each new leader in turn.
func TestCondition_RejectsUnboundedMemory(t *testing.T) {
	for _, text := range []string{
		"all(result, !isNaN(#) && # < 0.05)", "any(result, .code == 500) || len(result) == 0", "max(result) - min(result) < 1",
		"default(result, 0) < stable * 1.2", `result.status matches "^ok"`, "result[0] >= 0.95", "mean(map(result, .value)) > 1",
	} {
		_, err := Compile(text)
		require.NoError(t, err, text)
	}
	for _, text := range []string{
		`let a = "xxxxxxxx"; let b = a + a; let c = b + b; len(c) > 1`, // and so on
		`len(replace(result, "", result)) > 1`, `len(join(result, string(result))) > 1`, `reduce(result, #acc + #acc, "x") == ""`,
		`len(toJSON(toJSON(toJSON(result)))) > 1`, `any(result, max(result) > #)`,
		`len(map(result, $env.result)) > 1`, `any(result, # == stable)`,
		"result.text matches result.pattern", `result matches "(([a-z]{100}){10})*"`, "result > 0" + strings.Repeat(" && result > 0", 100),
	} {
		_, err := Compile(text)
		require.Error(t, err, text)
	}
}

func TestCondition_ReportsErrorIfStoredConditionDoesNotCompile(t *testing.T) {
	yes, err := evaluateExplained("result >", 1.0, nil, nil)
	require.ErrorContains(t, err, "result > does not evaluate to a boolean")
	require.False(t, yes)
}
