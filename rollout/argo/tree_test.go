package argo_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/rollout/argo"
)

func TestConvert_ResolvesYAMLAliases(t *testing.T) {
	const file = `
kind: Rollout
metadata: {name: shop}
spec:
  strategy:
    canary:
      analysis:
        templates: [{templateName: errors}]
        args: [{name: hash, valueFrom: {podTemplateHashValue: Latest}}]
      steps: [{setWeight: 5}, &step {pause: &wait {duration: 10m}}, {setWeight: 20}, %s, {setWeight: 50}, {pause: %s}]
---
kind: AnalysisTemplate
spec:
  metrics:
    - name: first
      interval: 1m
      failureCondition: &bad len(result) > 1
      provider: {prometheus: {address: "http://p", query: &query "e{h='{{args.cohort}}'}"}}
    - name: second
      interval: 1m
      successCondition: len(result) == 0
      failureCondition: %s
      provider: {prometheus: {address: "http://p", query: %s}}
metadata: {name: errors}
`
	in := argo.Input{Flag: "f", Variant: "on"}
	in.Data = fmt.Appendf(nil, file, "{pause: {duration: 10m}}", "{duration: 10m}", "len(result) > 1", `"e{h='{{args.cohort}}'}"`)
	want, _, err := argo.Convert(in)
	require.NoError(t, err)

	in.Data = fmt.Appendf(nil, file, "*step", "*wait", "*bad", "*query")
	got, _, err := argo.Convert(in)
	require.NoError(t, err)
	require.Equal(t, want, got)
}
