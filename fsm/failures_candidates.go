package fsm

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// maxMarkedCandidates limits the Candidates of a mark.
const maxMarkedCandidates = 4

// failedCandidate is a value that a failed rollout or write gave to more users.
type failedCandidate struct {
	name    string // a variant, or the value of a config
	part    string // the rollout target in which it failed
	healthy int    // the weight that it had before, which has not failed
	failed  uint64 // the revision of the rollback or the revert
}

// candidateOf identifies what a rollout releases: a variant, or the value of a config.
func candidateOf(r *model.Rollout) string {
	if value := r.Plan().Target.Value; value != nil {
		return string(value.AppendJSON(nil))
	}
	return r.Candidate
}

// candidateDigest identifies a candidate by its value.
func candidateDigest(f *evaluator.Flag, name string) string {
	return flagrule.ShortDigest(ifElse(f.Kind == evaluator.KindConfig, name, flagrule.VariantValue(f, name)))
}

// candidateWeights returns how much of one part of a flag gets each candidate. The flag may be nil.
func candidateWeights(f *evaluator.Flag, rolloutTarget string) map[string]int {
	switch {
	case f == nil || f.Archived || rolloutTarget == model.TargetEnabled:
		return nil
	case f.Kind == evaluator.KindConfig && f.Value != nil:
		return map[string]int{string(f.Value.AppendJSON(nil)): int(model.All)}
	}
	if serve := model.ServeAt(model.Effective(f, nil), rolloutTarget); serve != nil && f.Enabled {
		return flagrule.WeightsOf(*serve)
	}
	return nil
}

// raisedCandidates returns the Candidates of a write, each as "digest,healthy,part". before may be nil.
func raisedCandidates(before, after *evaluator.Flag) string {
	var entries []string
	keepsValue := map[string]bool{}
	for _, v := range after.Variants {
		keepsValue[v.Key] = before != nil && flagrule.VariantValue(before, v.Key) == flagrule.VariantValue(after, v.Key)
	}
	for _, part := range rolloutTargets(after) {
		weights := candidateWeights(after, part)
		for _, name := range slices.Sorted(maps.Keys(weights)) {
			c := failedCandidate{name: name, part: part}
			if keepsValue[name] || after.Kind == evaluator.KindConfig {
				c.healthy = c.weightIn(before)
			}
			if name != after.Off && weights[name] > c.healthy && len(entries) < maxMarkedCandidates {
				entries = append(entries, fmt.Sprintf("%s,%d,%s", candidateDigest(after, name), c.healthy, part))
			}
		}
	}
	return strings.Join(entries, " ")
}

// markedCandidates returns those Candidates of a mark that have an entry in names, which is indexed by candidateDigest.
func markedCandidates(mark model.GuardDefinition, failed uint64, names map[string]string) (candidates []failedCandidate) {
	for entry := range strings.FieldsSeq(mark.Candidates) {
		value, rest, _ := strings.Cut(entry, ",")
		weight, part, _ := strings.Cut(rest, ",")
		if healthy, err := strconv.Atoi(weight); err == nil && names[value] != "" {
			candidates = append(candidates, failedCandidate{names[value], part, healthy, failed})
		}
	}
	return candidates
}

// weightIn returns the candidate's weight in the part in which it failed, or in the default if that is higher.
func (c failedCandidate) weightIn(f *evaluator.Flag) int {
	return max(candidateWeights(f, c.part)[c.name], candidateWeights(f, model.TargetDefault)[c.name])
}

func (c failedCandidate) isServedBy(f *evaluator.Flag) bool { return c.weightIn(f) > c.healthy }

// candidateChange is the change of a flag that exists afterwards.
type candidateChange struct {
	objectChange
	old, flag *evaluator.Flag // old may be nil
	history   []*itemVersion  // of the flag, before the change
	planned   []string        // the candidates of new schedules and rollouts
}

func newCandidateChange(change objectChange) *candidateChange {
	out := &candidateChange{objectChange: change, flag: change.after.Flag(), planned: slices.Clone(change.started)}
	if change.before != nil {
		out.old = change.before.Flag()
	}
	for _, o := range scheduleOverrides(change.overrides) {
		switch {
		case slices.ContainsFunc(change.oldOverrides, ownedBy(o.Owner)):
		case o.Schedule.Value != nil:
			out.planned = append(out.planned, string(o.Schedule.Value.AppendJSON(nil)))
		default:
			out.planned = append(out.planned, o.Schedule.Variant)
		}
	}
	return out
}

// candidateNames returns the candidates that the flag can serve apart from its off variant, by candidateDigest.
func (change *candidateChange) candidateNames() map[string]string {
	all, names := slices.Clone(change.planned), map[string]string{}
	for _, part := range rolloutTargets(change.flag) {
		all = slices.AppendSeq(all, maps.Keys(candidateWeights(change.flag, part)))
	}
	slices.Sort(all)
	for _, name := range slices.Compact(all) {
		if name != change.flag.Off {
			names[candidateDigest(change.flag, name)] = name
		}
	}
	return names
}

// extends reports whether the change gives a candidate to more users: now, or by a new schedule or rollout. An unkill or an enable
// is compared with the definition that the failure left.
func (change *candidateChange) extends(stateVersion int, c failedCandidate) bool {
	before, after := change.old, change.flag
	if slices.Contains(change.planned, c.name) {
		return true
	}
	if change.endsKill() || before != nil && !before.Enabled && before.Kind != evaluator.KindConfig {
		if c.isServedBy(after) {
			return true
		}
		before = change.definitionAt(c.failed)
	}
	return slices.ContainsFunc(rolloutTargets(after), func(part string) bool {
		return candidateWeights(after, part)[c.name] > max(c.healthy, candidateWeights(before, part)[c.name])
	}) && (before == nil || c.name == after.Off || !flagrule.OnlyMovesUsersOff(stateVersion, before, after, change.overrides))
}

// definitionAt returns the flag at a revision, or nil if it did not exist or its history does not reach back that far.
func (change *candidateChange) definitionAt(revision uint64) *evaluator.Flag {
	history := historyUpTo(change.history, revision)
	if len(history) == 0 || history[len(history)-1].Record == nil {
		return nil
	}
	return mustDecode(evaluator.FlagOf(history[len(history)-1].Record))
}
