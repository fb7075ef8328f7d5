package main

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/growthbook/growthbook-golang"
	"github.com/launchdarkly/go-sdk-common/v3/ldcontext"
	"github.com/launchdarkly/go-sdk-common/v3/ldvalue"
	"github.com/launchdarkly/go-server-sdk-evaluation/v3/ldbuilders"
	"github.com/launchdarkly/go-server-sdk-evaluation/v3/ldmodel"
	ld "github.com/launchdarkly/go-server-sdk/v7"
	"github.com/launchdarkly/go-server-sdk/v7/interfaces"
	"github.com/launchdarkly/go-server-sdk/v7/ldcomponents"
	"github.com/launchdarkly/go-server-sdk/v7/testhelpers/ldtestdata"
)

// launchDarklyRows returns the calls of a client that counts evaluations, as hoist's does. Its events go to a server in this process.
func launchDarklyRows() (rows []row, closeClient func(), err error) {
	sink := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusAccepted)
	}))
	flags, err := ld.MakeCustomClient("key", ld.Config{
		DataSource: launchDarklyData(), Events: ldcomponents.SendEvents(), DiagnosticOptOut: true, Logging: ldcomponents.NoLogging(),
		ServiceEndpoints: interfaces.ServiceEndpoints{Streaming: sink.URL, Polling: sink.URL, Events: sink.URL},
	}, 5*time.Second)
	if err != nil {
		sink.Close()
		return nil, nil, err
	}
	newContext := func(user string) ldcontext.Context {
		return ldcontext.NewBuilder(user).
			SetString("plan", "pro").
			SetString("country", "NL").
			SetInt("age", 30).
			SetBool("beta", true).
			Build()
	}
	evaluate := func(key string, user ldcontext.Context) bool {
		on, err := flags.BoolVariation(key, user, false)
		return err == nil && on
	}
	known := newContext(members[len(members)-1])
	return []row{
		{"LaunchDarkly", reused, func(key, _ string) bool { return evaluate(key, known) }},
		{"LaunchDarkly", "new", func(key, user string) bool { return evaluate(key, newContext(user)) }},
	}, func() { _ = flags.Close(); sink.Close() }, nil
}

func launchDarklyData() *ldtestdata.TestDataSource {
	const on, off = 0, 1
	boolean := func(key string) *ldbuilders.FlagBuilder {
		return ldbuilders.NewFlagBuilder(key).
			On(true).
			Variations(ldvalue.Bool(true), ldvalue.Bool(false)).
			FallthroughVariation(off).
			Salt("s")
	}
	rule := func(id string, clause ldmodel.Clause) *ldbuilders.RuleBuilder {
		return ldbuilders.NewRuleBuilder().ID(id).Variation(on).Clauses(clause)
	}
	rules := boolean("five-rules")
	for _, country := range countries {
		rules.AddRule(rule(country, ldbuilders.Clause("country", ldmodel.OperatorIn, ldvalue.String(country))))
	}
	flags := []*ldbuilders.FlagBuilder{
		boolean("static").FallthroughVariation(on),
		rules,
		boolean("split").Fallthrough(ldbuilders.Rollout(ldbuilders.Bucket(on, 50_000), ldbuilders.Bucket(off, 50_000))),
		boolean("segment").AddRule(rule("members", ldbuilders.SegmentMatchClause("members"))),
	}
	for _, key := range otherKeys {
		flags = append(flags, boolean(key))
	}
	data := ldtestdata.DataSource()
	data.UsePreconfiguredSegment(ldbuilders.NewSegmentBuilder("members").Included(members...).Build())
	for _, flag := range flags {
		data.UsePreconfiguredFlag(flag.Build())
	}
	return data
}

// growthBookRows returns the calls of a client that counts nothing. Its context is a child client.
func growthBookRows() ([]row, error) {
	var rules []object
	for _, country := range countries {
		rules = append(rules, object{"condition": object{"country": country}, "force": true})
	}
	offUnless := func(rules ...object) object { return object{"defaultValue": false, "rules": rules} }
	features := object{
		"static":     object{"defaultValue": true},
		"five-rules": offUnless(rules...),
		"split": offUnless(object{
			"variations": []bool{true, false}, "weights": []float64{0.5, 0.5}, "hashAttribute": "id", "hashVersion": 2, "seed": "s",
		}),
		"segment": offUnless(object{"condition": object{"id": object{"$in": members}}, "force": true}),
	}
	for _, key := range otherKeys {
		features[key] = object{"defaultValue": false}
	}
	payload, err := json.Marshal(features)
	if err != nil {
		return nil, err
	}
	ctx := context.Background()
	flags, err := growthbook.NewClient(ctx, growthbook.WithJsonFeatures(string(payload)))
	if err != nil {
		return nil, err
	}
	newContext := func(user string) (*growthbook.Client, error) {
		return flags.WithAttributes(growthbook.Attributes{"id": user, "plan": "pro", "country": "NL", "age": 30, "beta": true})
	}
	known, err := newContext(members[len(members)-1])
	return []row{
		{"GrowthBook", reused, func(key, _ string) bool { return known.EvalFeature(ctx, key).On }},
		{"GrowthBook", "new", func(key, user string) bool {
			child, err := newContext(user)
			return err == nil && child.EvalFeature(ctx, key).On
		}},
	}, err
}
