// A completed rollout, a shipped experiment and a permanent schedule write their result into the flag. The configuration cannot know
// the result in advance, so it is not drift: a refresh hides it, and an update keeps it until the configuration changes the same part.
// A disable, a cut and a revert count as results too, because correcting them would repeat an incident.

package provider

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// resultVerbs maps the verbs of the versions that are results to their sources.
var resultVerbs = map[string]string{
	"rollout." + string(model.RolloutActionComplete): "A rollout",
	"rollout." + string(model.RolloutActionAbort):    "A rollout",
	"experiment." + string(model.ExperimentShip):     "An experiment",
	"schedule.move": "A schedule",
}

// revertVerbs are the verbs of the versions that restore an earlier one.
var revertVerbs = []string{"guard.revert", "flag.restore", "environment.revert", "promotion.rollback"}

// revertibleFields are the lists that count as one part each if a revert has written them.
var revertibleFields = []string{"prerequisites", "rules", "variants"}

// ruleSwitch precedes the ID of a rule in the part that holds whether the rule is disabled.
const ruleSwitch = "disabled of rule:"

// ruleClauses precedes the ID of a rule in the part that holds whether the rule exists, and which users it selects.
const ruleClauses = "clauses of rule:"

// cutRule recognizes the same writes as for an emergency change, which include the removal of a rule or a target that precedes others.
var cutRule = flagrule.ExposureRule{Version: fsm.StateVersion, AllowsNarrowing: true}

// sourceOfResult names the write because of which a stored part differs from the declared one. It returns "" for drift.
func sourceOfResult(declared, stored *evaluator.Flag, part, verb string) string {
	switch {
	case slices.Contains(revertVerbs, verb):
		return "A revert"
	case slices.Contains(revertibleFields, part):
		return ""
	case resultVerbs[verb] != "":
		return resultVerbs[verb]
	case part == model.TargetEnabled && !stored.Enabled, strings.HasPrefix(part, ruleSwitch) && partText(stored, part) == "true":
		return "A disable"
	}
	before := declared.WithRanges(stored)
	after := withPart(before, stored, part)
	if strings.HasPrefix(part, ruleClauses) { // the stored rules decide what the users of a removed rule get
		before, after = withPart(stored, before, part), stored
	}
	if cutRule.OnlyMovesUsersOff(before, after, nil) {
		return "A cut"
	}
	return ""
}

// result is a value in one part of a flag that Terraform keeps.
type result struct {
	Source string `json:"source"`
	Value  string `json:"value"` // see partText
}

func (r result) describe(part string) string {
	return fmt.Sprintf("%s set %s to %.200s", r.Source, part, r.Value)
}

// servingParts returns the default and the results of the rules, as model.ServeAt names them, and the switches of the rules.
func servingParts(f *evaluator.Flag) []string {
	parts := []string{model.TargetDefault}
	for _, rule := range f.Rules {
		parts = append(parts, model.TargetRule+rule.ID, ruleSwitch+rule.ID)
	}
	return parts
}

// clauseParts returns the parts that hold the clauses of the rules of two flags.
func clauseParts(a, b *evaluator.Flag) (parts []string) {
	for _, rule := range slices.Concat(a.Rules, b.Rules) {
		if part := ruleClauses + rule.ID; !slices.Contains(parts, part) {
			parts = append(parts, part)
		}
	}
	return parts
}

func attributeOfPart(part string, flag document) string {
	switch {
	case strings.HasPrefix(part, model.TargetRule), strings.HasPrefix(part, ruleSwitch), strings.HasPrefix(part, ruleClauses):
		return "rules"
	case part == model.TargetDefault && flag["value"] != nil:
		return "value"
	}
	return part
}

// partText returns a comparable encoding of one part of a flag, or "" if the flag lacks that part.
func partText(f *evaluator.Flag, part string) string {
	serve := model.ServeAt(f, part)
	switch at := ruleOfSwitch(f, part); {
	case at >= 0:
		return strconv.FormatBool(f.Rules[at].Disabled)
	case strings.HasPrefix(part, ruleSwitch):
		return ""
	case strings.HasPrefix(part, ruleClauses):
		if at = ruleOfClauses(f, part); at < 0 {
			return "none"
		}
		return string(model.MustEncode(f.Rules[at].If))
	case slices.Contains(revertibleFields, part):
		return cmp.Or(string(flagDocument(f)[part]), "[]")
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

// ruleOfSwitch returns the index of the rule whose switch is the part, or -1.
func ruleOfSwitch(f *evaluator.Flag, part string) int {
	return slices.IndexFunc(f.Rules, func(r evaluator.Rule) bool { return ruleSwitch+r.ID == part })
}

// ruleOfClauses returns the index of the rule whose clauses are the part, or -1.
func ruleOfClauses(f *evaluator.Flag, part string) int {
	return slices.IndexFunc(f.Rules, func(r evaluator.Rule) bool { return ruleClauses+r.ID == part })
}

// withClauses is withPart for the clauses of a rule. It removes or inserts the rule if only one flag has it, and end dates follow their
// targets.
func withClauses(f, from *evaluator.Flag, part string) *evaluator.Flag {
	out := *f
	out.Rules = slices.Clone(f.Rules)
	switch at, source := ruleOfClauses(f, part), ruleOfClauses(from, part); {
	case source < 0:
		out.Rules = slices.DeleteFunc(out.Rules, func(r evaluator.Rule) bool { return ruleClauses+r.ID == part })
	case at >= 0:
		out.Rules[at].If = from.Rules[source].If
	default: // insert it after the rules that precede it
		for _, earlier := range from.Rules[:source] {
			at = max(at, ruleOfClauses(f, ruleClauses+earlier.ID))
		}
		out.Rules = slices.Insert(out.Rules, at+1, from.Rules[source])
	}
	out.Until = enddate.Of(&out).Listed(enddate.Of(f).Unlisted(from.Until).With(f.Until))
	return &out
}

// samePart reports whether writing f over old would leave a part unchanged.
func samePart(f, old *evaluator.Flag, part string) bool {
	return partText(inheritBuckets(f, old), part) == partText(old, part)
}

// withPart returns a copy of f with one part taken from another flag, which must have it.
func withPart(f, from *evaluator.Flag, part string) *evaluator.Flag {
	out := *f
	switch at := ruleOfSwitch(f, part); {
	case at >= 0:
		out.Rules = slices.Clone(f.Rules)
		out.Rules[at].Disabled = from.Rules[ruleOfSwitch(from, part)].Disabled
	case strings.HasPrefix(part, ruleClauses):
		return withClauses(f, from, part)
	case part == "prerequisites":
		out.Prerequisites = from.Prerequisites
	case part == "rules":
		out.Rules = slices.Clone(from.Rules)
	case part == "variants":
		out.Variants = from.Variants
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
	s.ended, err = findEndedKeys(ctx, a.flags.History, declared, s.revision, old, stored)
	if err != nil {
		return err
	}
	live := enddate.Of(old).WithoutKeys(s.ended).Flag // an expiry is no result
	differing := slices.DeleteFunc(
		slices.Concat(servingParts(stored), clauseParts(live, stored), revertibleFields, []string{model.TargetEnabled}),
		func(part string) bool {
			return partText(live, part) == "" || partText(stored, part) == "" || samePart(live, stored, part)
		},
	)
	verbs, err := findWriters(ctx, a, declared, live, s, slices.Clone(differing))
	if err != nil {
		return err
	}
	shown := stored
	s.Results = map[string]result{}
	for _, part := range differing { // the parts of single rules precede the list, which is a result only if they do not explain it
		if source := sourceOfResult(live, stored, part, verbs[part]); source != "" && !samePart(live, shown, part) {
			s.Results[part] = result{source, partText(stored, part)}
			shown = withPart(shown, live, part)
		}
	}
	refreshed := hideEndDates(old, shown, s.ended, merge.Flag)
	s.definition, s.Dropped = flagDocument(refreshed.Flag), refreshed.Unlisted(old.Until)
	return nil
}

// findWriters returns, for each part, the verb of the version that gave it its stored value. It omits a list unless that version has
// replaced the one in old, because the list would otherwise hide drift too.
func findWriters(
	ctx context.Context, a *api, declared document, old *evaluator.Flag, s *snapshot, parts []string,
) (map[string]string, error) {
	verbs := map[string]string{}
	if len(parts) == 0 {
		return verbs, nil
	}
	return verbs, walkHistory(ctx, a.flags.History, declared, s.revision, func(flag *evaluator.Flag, verb string) bool {
		if flag == nil {
			return false
		}
		parts = slices.DeleteFunc(parts, func(part string) bool {
			isReplaced := partText(flag, part) != partText(s.flag.stored, part)
			if isReplaced && slices.Contains(revertibleFields, part) && !samePart(old, flag, part) {
				delete(verbs, part)
			}
			return isReplaced
		})
		for _, part := range parts {
			verbs[part] = verb
		}
		return len(parts) > 0
	})
}

// removedTargets returns the targets of prior that results have removed.
func removedTargets(prior *evaluator.Flag, current *snapshot) enddate.Dates {
	cut := &evaluator.Flag{}
	for _, rule := range prior.Rules {
		if _, ok := current.Results[ruleClauses+rule.ID]; ok {
			cut.Rules = append(cut.Rules, rule)
		}
	}
	return enddate.Of(current.flag.stored).Unlisted(enddate.Of(cut).AllKeys())
}

// keepResults returns the planned flag with the results in the parts that the plan does not change.
func keepResults(planned *evaluator.Flag, w *write) (*evaluator.Flag, error) {
	prior, err := decodeFlag(w.prior)
	if err != nil {
		return nil, err
	}
	// A removed target stays removed when the plan changes other targets of its list.
	stored, removed := w.current.flag.stored, removedTargets(prior, w.current)
	unedited := enddate.Of(planned).Unedited(enddate.Of(prior), removed).
		With(enddate.Of(planned).Unedited(enddate.Of(prior).WithDates(nil), removed)) // deleting a date does not add the target again
	dates := enddate.Of(planned).Dates().Filter(func(key string) bool { return unedited[key] == "" })
	planned = enddate.Of(planned).WithoutKeys(unedited).WithUntil(dates).Flag
	base := enddate.Of(prior).WithoutKeys(removed).Flag
	for _, part := range slices.Backward(slices.Sorted(maps.Keys(w.current.Results))) { // the list of rules precedes their parts
		switch found := w.current.Results[part]; {
		case samePart(planned, stored, part), len(removed) > 0 && samePart(base, stored, part):
		case samePart(planned, base, part):
			isServing := part == model.TargetDefault || strings.HasPrefix(part, model.TargetRule)
			if serve := model.ServeAt(stored, part); isServing && serve != nil {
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
	kept, err := w.keepExpiries(enddate.Of(planned), enddate.Of(prior))
	return kept.Flag, err
}
