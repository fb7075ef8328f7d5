package rollout_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/internal/explain/effect"
)

// checkEffectCoversChanges requires that the effect of an entry lists each flag whose results it changed, and that "everyone" holds.
func checkEffectCoversChanges(tr *trace) error {
	for before, f := range tr.entries {
		if f.served == before.served {
			continue
		}
		e := effect.Describe(f.state, f.env.EffectAt(f.revision), effect.Options{Now: f.at})
		for i, key := range flagKeys {
			if f.served[i] == before.served[i] {
				continue
			}
			at := slices.IndexFunc(e.Flags, func(flag effect.Flag) bool { return flag.Key == key })
			if at < 0 || !rowsHold(e.Flags[at].Rows, f.served[i][:]) {
				return fmt.Errorf("%s at revision %d changed %s, but its effect is: %s", f.command.Verb(),
					f.revision, before.served.changesTo(f.served), e.Summary)
			}
		}
	}
	return nil
}

// rowsHold reports whether the rows fit a flag whose results have changed to the given variants.
func rowsHold(rows []effect.Row, variants []string) bool {
	if len(rows) == 0 { // the history lacks the details
		return true
	}
	first := rows[0]
	if !first.Start.IsZero() || first.Event != "" && !strings.HasPrefix(first.Event, "until ") {
		return false
	}
	isOneVariant := first.Who == "everyone" && len(first.Details) == 0
	return !isOneVariant || !slices.ContainsFunc(variants, func(variant string) bool {
		return variant != variants[0] || variant != "" && !strings.HasPrefix(first.After, "`"+variant+"`")
	})
}
