package operations

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/cleanup"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/rest"
)

const (
	day          = 24 * time.Hour
	staleDays    = 30 // default period
	MaxStaleDays = 3650
)

// Stale returns the cleanup verdicts of the stale flags, or of all flags.
func (items Items) Stale(
	ctx context.Context, state *fsm.State, env *fsm.Environment, r *hoistv1.StaleRequest,
) (*hoistv1.StaleResponse, error) {
	days := r.GetDays()
	if days == 0 {
		days = staleDays
	}
	if days < 0 || days > MaxStaleDays {
		return nil, rest.Malformed("days", "must be between 1 and 3650")
	}
	period := time.Duration(days) * day
	evidence := items.readEvidence(ctx, state, env, period)
	if r.GetIncludeRecent() {
		evidence.SettledSince = evidence.Now
	}
	advisor := cleanup.NewAdvisor(evidence)
	verdicts := sortedVerdicts(advisor, env)
	out := &hoistv1.StaleResponse{Position: items.Position(state), ReadWhole: advisor.AllPossiblyUsed(), Warnings: describeDoubts(verdicts),
		CountedDays: int32(min(period, usage.MaxWindow) / day)}
	for _, v := range verdicts {
		if !v.Stale() && !r.GetAll() {
			continue
		}
		m, err := encodeVerdict(v, evidence.Counts[v.Flag.Key])
		if err != nil {
			return nil, err
		}
		out.Flags = append(out.Flags, m)
	}
	return out, nil
}

// StaleVerdicts returns the verdicts that [Items.Stale] lists by default.
func (items Items) StaleVerdicts(ctx context.Context, state *fsm.State, env *fsm.Environment) []cleanup.Verdict {
	advisor := cleanup.NewAdvisor(items.readEvidence(ctx, state, env, staleDays*day))
	return slices.DeleteFunc(sortedVerdicts(advisor, env), func(v cleanup.Verdict) bool { return !v.Stale() })
}

func (items Items) readEvidence(ctx context.Context, state *fsm.State, env *fsm.Environment, period time.Duration) cleanup.Evidence {
	now := max(state.Now(), time.Now().UnixMilli()) // the state's time advances only with writes
	evidence := items.usage.ReadEvidence(ctx, env, now, period)
	evidence.LastOverride = func(flag string) (string, int64) { return state.LastOverride(env, flag) }
	evidence.Triggers = impact.CountTriggers(state, env)
	evidence.ChangedBy, evidence.NeededBy = flagsOfOpenChanges(state, env)
	return evidence
}

func sortedVerdicts(advisor *cleanup.Advisor, env *fsm.Environment) (verdicts []cleanup.Verdict) {
	for _, flag := range env.Flags() {
		verdicts = append(verdicts, advisor.Verdict(flag.Key))
	}
	slices.SortFunc(verdicts, cleanup.Compare)
	return verdicts
}

func encodeVerdict(v cleanup.Verdict, counts cleanup.Counts) (*hoistv1.StaleFlag, error) {
	m := &hoistv1.StaleFlag{Key: v.Flag.Key, Owner: v.Flag.Owner, Reasons: v.Reasons, Since: timestamppb.New(time.UnixMilli(v.Since)),
		Expires: v.Flag.Expires, Temporary: v.Flag.Temporary, Verdict: string(v.Status), Use: string(v.Use.Level)}
	for _, n := range counts.Variants {
		m.Evaluations += n
	}
	if v.Value == nil {
		return m, nil
	}
	m.Constant = &hoistv1.ConstantResult{Variant: v.Value.Variant}
	if value := v.Value.Value; value != nil {
		m.Constant.Value = &structpb.Value{}
		if err := m.Constant.Value.UnmarshalJSON(value.AppendJSON(nil)); err != nil {
			return nil, fmt.Errorf("encoding the value of flag %s: %w", v.Flag.Key, err)
		}
	}
	return m, nil
}

// describeDoubts returns the readers and the gaps that keep flags without evaluations from being reported as unused.
func describeDoubts(verdicts []cleanup.Verdict) (warnings []string) {
	readers, gaps, doubted := map[string]bool{}, map[string]bool{}, 0
	for _, v := range verdicts {
		switch {
		case v.Status == cleanup.Permanent:
		case v.Use.Level == cleanup.PossiblyUsed:
			doubted++
			for _, r := range v.Use.Readers {
				readers[r.Name()] = true
			}
		case v.Use.Level == cleanup.Unknown:
			for _, gap := range v.Use.Gaps {
				gaps["usage is incomplete: "+gap] = true
			}
		}
	}
	if doubted > 0 {
		warnings = append(warnings,
			fmt.Sprintf("%s without evaluations may be used by applications that read them in bulk and report no usage: %s",
				english.Plural(doubted, "flag", ""), strings.Join(slices.Sorted(maps.Keys(readers)), ", ")))
	}
	return append(warnings, slices.Sorted(maps.Keys(gaps))...)
}

// proposedItems returns the items of ChangedItems as their author wrote them, which needs no comparison with planned changes.
func proposedItems(state *fsm.State, env *fsm.Environment, c *fsm.Change) (items []*hoistv1.ChangedItem) {
	for _, item := range state.Items(env, c) {
		items = append(items, ChangedItem(item))
	}
	for _, command := range netCommands(env, c) {
		if command != nil {
			items = append(items, DescribeProposal(env, c, command))
		}
	}
	return items
}

// flagsOfOpenChanges returns, by flag key, the name of a change request or promotion that can still be applied and would change the flag
// or a rollout, experiment, schedule or route of it, and the name of one that would refer to the flag.
func flagsOfOpenChanges(state *fsm.State, env *fsm.Environment) (changedBy, neededBy map[string]string) {
	changedBy, neededBy = map[string]string{}, map[string]string{}
	for _, c := range env.Changes() {
		if !c.Open() || c.Kind == fsm.ChangeReview { // the write of a review has already happened
			continue
		}
		name := "change request " + c.ID
		if c.Kind == fsm.ChangePromotion {
			name = "promotion " + c.ID
		}
		for _, item := range proposedItems(state, env, c) {
			var references evaluator.References
			switch fsm.ItemKind(item.GetKind()) {
			case fsm.ItemFlag, fsm.ItemConfig:
				changedBy[item.GetKey()] = name
				if f, err := evaluator.DecodeFlag(item.GetAfter()); err == nil { // a removal has no definition
					references = f.References()
				}
			case fsm.ItemSegment:
				if s, err := evaluator.DecodeSegment(item.GetAfter()); err == nil {
					references = s.References()
				}
			default:
				for _, declaration := range [][]byte{item.GetBefore(), item.GetAfter()} {
					var controller struct{ Flag string }
					if json.Unmarshal(declaration, &controller) == nil { // an absent declaration is empty
						changedBy[controller.Flag] = name
					}
				}
			}
			for _, r := range references.Flags {
				neededBy[r.Flag] = name
			}
		}
	}
	return changedBy, neededBy
}
