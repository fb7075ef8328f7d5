package cleanup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

const codeDefault = "the default in their code"

// Value is the result that a flag serves to all users.
type Value struct {
	Variant string           // empty if no variant is served
	Value   *evaluator.Value // nil: each caller gets the default that it passes
}

// constantValue returns the result that a definition serves to every context that has all bucketing keys, or nil. exception describes
// other results that contexts without such a key can get. A config is meant to be tuned, so it has no constant value.
func constantValue(f *evaluator.Flag) (value *Value, exception string) {
	switch {
	case f.Kind == evaluator.KindConfig:
		return nil, ""
	case !f.Enabled:
		return valueOf(f, f.Off), ""
	case f.Default == nil || len(f.Prerequisites) > 0:
		return nil, ""
	}
	f = f.WithoutDisabledRules()
	variant := ""
	var passed *evaluator.Split // the split of a rule without clauses, which only contexts without its key get past
	except := func(split *evaluator.Split, result string) {
		exception = cmp.Or(exception, fmt.Sprintf("contexts without %s can get %s", cmp.Or(split.By, "targetingKey"), result))
	}
	for i, r := range append(slices.Clip(f.Rules), evaluator.Rule{Then: *f.Default}) {
		served, split := soleVariant(r.Then), r.Then.Split
		switch variant = cmp.Or(variant, served); {
		case passed != nil && served != variant:
			except(passed, cmp.Or(served, "other variants"))
		case served == "" || served != variant:
			return nil, ""
		}
		// Without a missing variant, the split of a rule passes those contexts to the next rule, and the default split returns an error.
		if split != nil && split.Missing != variant && (split.Missing != "" || i == len(f.Rules)) {
			except(split, cmp.Or(split.Missing, codeDefault))
		}
		if len(r.If) == 0 {
			if split == nil || split.Missing != "" {
				break
			}
			passed = cmp.Or(passed, split)
		}
	}
	return valueOf(f, variant), exception
}

// soleVariant returns the only variant that s serves to contexts with a bucketing key, or "".
func soleVariant(s evaluator.Serve) string {
	if s.Split == nil {
		return s.Variant
	}
	weights := slices.DeleteFunc(slices.Clone(s.Split.Weights), func(w evaluator.Weight) bool { return w.Weight == 0 })
	if len(weights) != 1 {
		return ""
	}
	return weights[0].Variant
}

func valueOf(f *evaluator.Flag, variant string) *Value {
	for _, v := range f.Variants {
		if v.Key == variant {
			return &Value{variant, v.Value}
		}
	}
	return &Value{Variant: variant}
}
