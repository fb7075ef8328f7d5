// A completed rollout, a shipped experiment and a permanent schedule write their result into the flag. The configuration cannot know
// the result in advance, so it is not drift: a refresh hides it, and an update keeps it until the configuration changes the same part.

package provider

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// resultVerbs maps the verbs of the versions that are results to their sources.
var resultVerbs = map[string]string{
	"rollout." + string(model.RolloutActionComplete): "A rollout",
	"rollout." + string(model.RolloutActionAbort):    "A rollout",
	"experiment." + string(model.ExperimentShip):     "An experiment",
	"schedule.move": "A schedule",
}

// result is a value that was written automatically into one part of a flag.
type result struct {
	Source string `json:"source"`
	Value  string `json:"value"` // see partText
}

func (r result) describe(part string) string {
	return fmt.Sprintf("%s set %s to %.200s", r.Source, part, r.Value)
}

// servingParts returns the default and the rules of a flag, as model.ServeAt names them.
func servingParts(f *evaluator.Flag) []string {
	parts := []string{model.TargetDefault}
	for _, rule := range f.Rules {
		parts = append(parts, model.TargetRule+rule.ID)
	}
	return parts
}

func attributeOfPart(part string, flag document) string {
	switch {
	case strings.HasPrefix(part, model.TargetRule):
		return "rules"
	case part == model.TargetDefault && flag["value"] != nil:
		return "value"
	}
	return part
}

// partText returns a comparable encoding of one part of a flag, or "" if the flag lacks that part.
func partText(f *evaluator.Flag, part string) string {
	serve := model.ServeAt(f, part)
	switch {
	case part == model.TargetEnabled:
		return strconv.FormatBool(f.Enabled)
	case part == model.TargetDefault && f.Value != nil:
		return string(f.Value.AppendJSON(nil))
	case serve == nil:
		return ""
	case serve.Split == nil:
		return strconv.Quote(serve.Variant)
	}
	return string(flagDocument(&evaluator.Flag{Default: serve})["default"])
}

// samePart reports whether writing f over old would leave a part unchanged.
func samePart(f, old *evaluator.Flag, part string) bool {
	return partText(inheritBuckets(f, old), part) == partText(old, part)
}

// withPart returns a copy of f with one part taken from another flag, which must have it.
func withPart(f, from *evaluator.Flag, part string) *evaluator.Flag {
	out := *f
	switch {
	case part == model.TargetEnabled:
		out.Enabled = from.Enabled
	case part == model.TargetDefault && from.Value != nil:
		out.Value = from.Value
	default:
		return model.WithServe(f, part, *model.ServeAt(from, part))
	}
	return &out
}

// hideResults sets the definition of a snapshot: the stored flag, with the declared value in each part whose stored value is a result.
func hideResults(ctx context.Context, a *api, declared document, s *snapshot) error {
	stored := s.flag.stored
	s.definition = flagDocument(enddate.Of(stored).WithDates(nil).Flag)
	old, err := decodeFlag(declared)
	// an import has no declared definition, and a recreated flag is unrelated
	if err != nil || old.Type != stored.Type || (old.Value == nil) != (stored.Value == nil) {
		return nil
	}
	differing := slices.DeleteFunc(append(servingParts(stored), model.TargetEnabled), func(part string) bool {
		return partText(old, part) == "" || partText(stored, part) == "" || samePart(old, stored, part)
	})
	verbs, err := findWriters(ctx, a, declared, s, differing)
	if err != nil {
		return err
	}
	shown := stored
	s.Results = map[string]result{}
	for part, verb := range verbs {
		if source, ok := resultVerbs[verb]; ok {
			s.Results[part] = result{source, partText(stored, part)}
			shown = withPart(shown, old, part)
		}
	}
	s.ended, err = findEndedKeys(ctx, a.flags.History, declared, s.revision, old, stored)
	if err != nil {
		return err
	}
	refreshed := hideEndDates(old, shown, s.ended, merge.Flag)
	s.definition, s.Dropped = flagDocument(refreshed.Flag), refreshed.Unlisted(old.Until)
	return nil
}

// findWriters returns, for each part, the verb of the version that gave it its stored value.
func findWriters(ctx context.Context, a *api, declared document, s *snapshot, parts []string) (map[string]string, error) {
	verbs := map[string]string{}
	if len(parts) == 0 {
		return verbs, nil
	}
	return verbs, walkHistory(ctx, a.flags.History, declared, s.revision, func(flag *evaluator.Flag, verb string) bool {
		if flag == nil {
			return false
		}
		parts = slices.DeleteFunc(parts, func(part string) bool { return partText(flag, part) != partText(s.flag.stored, part) })
		for _, part := range parts {
			verbs[part] = verb
		}
		return len(parts) > 0
	})
}

// keepResults returns the planned flag with the results in the parts that the plan does not change.
func keepResults(planned *evaluator.Flag, w *write) (*evaluator.Flag, error) {
	prior, err := decodeFlag(w.prior)
	if err != nil {
		return nil, err
	}
	stored := w.current.flag.stored
	for _, part := range slices.Sorted(maps.Keys(w.current.Results)) {
		switch found := w.current.Results[part]; {
		case samePart(planned, stored, part):
		case samePart(planned, prior, part):
			if serve := model.ServeAt(stored, part); part != model.TargetEnabled && serve != nil {
				for _, key := range model.ServedBy(*serve) {
					if key != "" && !slices.ContainsFunc(planned.Variants, func(v evaluator.Variant) bool { return v.Key == key }) {
						return nil, &rejection{fmt.Sprintf("Flag %s serves the variant %q", stored.Key, key),
							found.describe(part) + ". Keep that variant, or change this part in the configuration first."}
					}
				}
			}
			planned = withPart(planned, stored, part)
		case w.seen.Results[part] != found:
			return nil, stalePlanError(found.describe(part) + " in flag " + stored.Key)
		default:
			w.warnings = append(w.warnings,
				fmt.Sprintf("/%s: %s, and this change overwrites that", attributeOfPart(part, w.planned), found.describe(part)))
		}
	}
	return w.keepExpiries(enddate.Of(planned), enddate.Of(prior)).Flag, nil
}
