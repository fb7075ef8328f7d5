package manifest

import (
	"cmp"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/shortform"
)

// This file writes the weights of an export as percentages.

// WithSortedWeights returns a flag whose splits have their weights in the order of the short form. They have explicit ranges, so that they
// assign all users as before. A split with a weight without a variant has no short form, and stays as it is.
func WithSortedWeights(f *evaluator.Flag) *evaluator.Flag {
	targets := []string{model.TargetDefault}
	for _, r := range f.Rules {
		targets = append(targets, model.TargetRule+r.ID)
	}
	for _, target := range targets {
		serve := model.ServeAt(f, target)
		if serve == nil || serve.Split == nil ||
			slices.ContainsFunc(serve.Split.Weights, func(w evaluator.Weight) bool { return w.Variant == "" }) {
			continue
		}
		sorted, split := *serve, *serve.Split
		if split.Ranges == nil {
			split.Ranges = evaluator.Reallocate(nil, split.Weights)
		}
		split.Weights = slices.SortedFunc(
			slices.Values(split.Weights),
			func(a, b evaluator.Weight) int { return cmp.Compare(a.Variant, b.Variant) },
		)
		sorted.Split = &split
		f = model.WithServe(f, target, sorted)
	}
	return f
}

// ShortenSplits converts the splits in the node of a flag to the short form, where that assigns the same users.
func ShortenSplits(flag *yaml.Node) {
	shortenSplit(fieldValue(flag, "default"))
	if rules := fieldValue(flag, "rules"); rules != nil {
		for _, rule := range rules.Content {
			shortenSplit(fieldValue(rule, "then"))
		}
	}
}

func shortenSplit(result *yaml.Node) {
	if result == nil || fieldValue(result, "split") == nil {
		return
	}
	split := fieldValue(result, "split")
	weights := fieldValue(split, "weights")
	if weights == nil || weights.Kind != yaml.SequenceNode {
		return
	}
	percentages, variants := &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map", Style: yaml.FlowStyle}, []string{}
	for _, w := range weights.Content {
		variant, weight := fieldValue(w, "variant"), fieldValue(w, "weight")
		if variant == nil || variant.Value == "" || weight == nil {
			return
		}
		percentages.Content, variants = append(percentages.Content, variant, PercentageNode(weight)), append(variants, variant.Value)
	}
	// The short form sorts the variants. Without ranges, another order would assign other users.
	if !slices.IsSorted(variants) && fieldValue(split, "ranges") == nil {
		return
	}
	if *weights = *percentages; len(split.Content) == 2 && !slices.Contains(variants, "weights") {
		*split = *percentages
	}
}

func shortenLevels(schedule *yaml.Node) {
	for _, level := range cmp.Or(fieldValue(schedule, "levels"), &yaml.Node{}).Content {
		weight := fieldValue(level, "weight")
		*weight = *PercentageNode(weight)
	}
}

// PercentageNode converts the node of an exported weight, in thousandths of a percent, to a string such as 12.5%.
func PercentageNode(weight *yaml.Node) *yaml.Node {
	thousandths, _ := strconv.Atoi(weight.Value) // an export has only integers here
	return scalarNode("!!str", shortform.FormatPercent(thousandths))
}
