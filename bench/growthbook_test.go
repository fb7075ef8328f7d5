package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/growthbook/growthbook-golang"
)

// growthBookFeature holds the same flags in GrowthBook's payload format.
func growthBookFeature(q string) map[string]any {
	switch q {
	case "static":
		return map[string]any{"defaultValue": true}
	case "five-rules":
		var rules []any
		for _, country := range []string{"DE", "FR", "ES", "IT", "NL"} {
			rules = append(rules, map[string]any{"condition": map[string]any{"country": country}, "force": true})
		}
		return map[string]any{"defaultValue": false, "rules": rules}
	case "split":
		return map[string]any{"defaultValue": false, "rules": []any{map[string]any{
			"variations": []bool{true, false}, "weights": []float64{0.5, 0.5}, "hashAttribute": "id", "hashVersion": 2, "seed": "salt"}}}
	}
	var keys []string
	for i := range longListSize {
		keys = append(keys, fmt.Sprint("user-", i))
	}
	return map[string]any{"defaultValue": false, "rules": []any{map[string]any{
		"condition": map[string]any{"id": map[string]any{"$in": keys}}, "force": true}}}
}

func benchmarkGrowthBook(b *testing.B, q workload, size int) {
	features := map[string]any{}
	for i := range size {
		features[fmt.Sprint("flag-", i)] = map[string]any{"defaultValue": false}
	}
	key := evaluatedFlagKey(size)
	features[key] = growthBookFeature(q.name)
	payload, err := json.Marshal(features)
	if err != nil {
		b.Fatal(err)
	}
	// GrowthBook binds attributes to a client, so a real evaluation also creates one. That cost is excluded here.
	client, err := growthbook.NewClient(context.Background(), growthbook.WithJsonFeatures(string(payload)),
		growthbook.WithAttributes(growthbook.Attributes{"id": "user-9999", "country": "NL", "plan": "pro"}))
	if err != nil {
		b.Fatal(err)
	}
	defer client.Close()
	ctx := context.Background()
	if r := client.EvalFeature(ctx, key); r.Value == nil || q.want != nil && r.On != *q.want {
		b.Fatalf("answers %+v", r)
	}
	b.ReportAllocs()
	for b.Loop() {
		client.EvalFeature(ctx, key)
	}
}
