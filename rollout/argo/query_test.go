package argo_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/rollout/argo"
)

const canaryWithQuery = `
kind: Rollout
metadata: {name: shop}
spec:
  strategy:
    canary:
      canaryService: shop-canary
      steps:
        - setWeight: 10
        - analysis:
            templates: [{templateName: health}]
            args: [{name: canary, value: shop-canary}, {name: hash, valueFrom: {podTemplateHashValue: Latest}}]
---
kind: AnalysisTemplate
metadata: {name: health}
spec:
  args: [{name: canary}, {name: hash}]
  metrics:
    - {name: health, successCondition: "result[0] <= 0.02", provider: {prometheus: {address: "http://prometheus", query: '%s'}}}
`

func TestConvert_RejectsQueriesThatCannotSeeTheCandidate(t *testing.T) {
	for query, want := range map[string]string{
		`errors{service="{{args.canary}}"} / requests`:    "selects the Service shop-canary",
		`errors{host=~"shop-canary.prod.*"} / requests`:   "selects the Service shop-canary",
		`errors{pod=~"shop-{{args.hash}}-.*"} / requests`: "selects pods by the hash",
		`(errors / requests) or vector(0)`:                "even without any data",
		`sum(errors) or on() vector(0)`:                   "even without any data",

		`(errors{service="shop"} or vector(0)) / requests`:   "",
		`errors{service="shop-canary-dashboard"} / requests`: "",
	} {
		in := argo.Input{File: "argo.yaml", Data: fmt.Appendf(nil, canaryWithQuery, query), Flag: "shop", Variant: "on", Lenient: true}
		_, _, err := argo.Convert(in)
		if want != "" {
			require.ErrorContains(t, err, want, query)
			require.ErrorContains(t, err, "--provider health=FILE")
			in.Providers = map[string][]byte{"health": []byte(`{prometheus: {address: "http://prometheus", query: "errors / requests"}}`)}
			_, _, err = argo.Convert(in)
		}
		require.NoError(t, err, query)
	}
}
