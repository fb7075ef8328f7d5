package operations

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/peers"
	"github.com/hoistflags/hoist/transport/source"
)

// viewPreviewKeys is the permission to see targeting keys in a preview. A draft can test any attribute, so the list of affected users would
// reveal their attributes. Without this permission a caller gets only counts.
var viewPreviewKeys = auth.Permission{Verb: fsm.VerbReadTokens}

// minUsersPerValue is how many users must share an attribute value before a caller without viewPreviewKeys sees it. A rarer value, such as
// an email address, could identify a user.
const minUsersPerValue = 10

// Previewer computes every impact report, and enforces their privacy rules.
type Previewer struct {
	places *source.ServedEnvironments
	peers  peers.Cluster
	slots  Semaphore
}

// sampleReport computes a response from recent contexts.
type sampleReport func(context.Context, impact.Sample) (*hoistv1.PreviewResponse, error)

// withContexts checks the permission, calls prepare when it is the caller's turn, and runs the report on the cluster's recent contexts.
func (p Previewer) withContexts(
	ctx context.Context, caller auth.Caller, scope model.Scope, prepare func() (sampleReport, error),
) (*hoistv1.PreviewResponse, error) {
	if err := caller.May(auth.Permission{Verb: fsm.VerbPreview}, scope.Environment); err != nil {
		return nil, err
	}
	place, err := p.places.Get(scope)
	if err != nil {
		return nil, err
	}
	if err := p.slots.acquire(ctx); err != nil {
		return nil, err
	}
	defer p.slots.release()
	report, err := prepare()
	if err != nil {
		return nil, err
	}
	_, at := p.places.Snapshot(place)
	if place.RecentContexts == nil {
		return &hoistv1.PreviewResponse{Off: true, Position: PositionMessage(at)}, nil
	}
	out, err := report(ctx, impact.GatherContexts(ctx, p.peers, scope))
	if err == nil {
		out.Position = PositionMessage(at)
	}
	return out, err
}

// run compares the results for the cluster's recent contexts. prepare is called when it is the caller's turn.
func (p Previewer) run(
	ctx context.Context, caller auth.Caller, scope model.Scope, prepare func() (impact.Comparison, error),
) (*hoistv1.PreviewResponse, error) {
	var comparison impact.Comparison
	out, err := p.withContexts(ctx, caller, scope, func() (_ sampleReport, err error) {
		comparison, err = prepare()
		comparison.Examples = caller.May(viewPreviewKeys, scope.Environment) == nil
		return comparison.Run, err
	})
	if err == nil && comparison.Effect != nil { // the effect needs no contexts, so it is also returned if none are kept
		out.Effect = encodeEffect(comparison.Effect)
	}
	return out, err
}

// ListValues returns the recent values of an attribute.
func (p Previewer) ListValues(
	ctx context.Context, caller auth.Caller, scope model.Scope, attribute string,
) (*hoistv1.PreviewResponse, error) {
	minUsers := minUsersPerValue
	if caller.May(viewPreviewKeys, scope.Environment) == nil {
		minUsers = 1
	}
	report := func(_ context.Context, sample impact.Sample) (*hoistv1.PreviewResponse, error) {
		return &hoistv1.PreviewResponse{Values: sample.Values(attribute, minUsers), Gaps: sample.Gaps}, nil
	}
	return p.withContexts(ctx, caller, scope, func() (sampleReport, error) { return report, nil })
}

// RunDraft previews a draft flag alone, or every flag that a change request or promotion affects.
func (p Previewer) RunDraft(
	ctx context.Context, caller auth.Caller, scope model.Scope, draft source.Draft,
) (*hoistv1.PreviewResponse, error) {
	return p.run(ctx, caller, scope, func() (impact.Comparison, error) {
		local, isServer := p.places.Source.(source.Local)
		if isServer && draft.Flag == nil {
			state := local.Store.State()
			env, err := source.FindEnvironment(state, scope)
			if err != nil {
				return impact.Comparison{}, err
			}
			after, err := state.AfterChange(env, draft.Change)
			if err != nil {
				return impact.Comparison{}, err
			}
			request, _ := env.Change(draft.Change)
			return impact.NewComparison(state, env, after, request), nil
		}
		before, after, err := p.places.Source.Preview(scope, draft)
		if err != nil {
			return impact.Comparison{}, err
		}
		c := impact.Comparison{Before: before, After: after, Flags: []string{draft.Flag.Key}}
		if isServer {
			err = addDraftEffect(&c, local.Store.State(), caller, fsm.PutFlag{Scope: scope, Flag: draft.Flag})
		}
		return c, err
	})
}

// addDraftEffect adds the effect of saving a draft, unless it could not be saved as it is.
func addDraftEffect(c *impact.Comparison, state *fsm.State, caller auth.Caller, put fsm.PutFlag) error {
	env, err := source.FindEnvironment(state, put.Scope)
	if err != nil {
		return err
	}
	if after, rejection := state.AfterCommands(env, caller.Actor, []fsm.Command{withStoredEndDates(env, nil, put)}); rejection == nil {
		c.AddEffect(effect.Describe(state, fsm.EffectBetween(env, after), effect.Options{}))
	}
	return nil
}

// NewPreviewer returns a Previewer that runs as many reports at once as slots permits.
func NewPreviewer(places *source.ServedEnvironments, cluster peers.Cluster, slots Semaphore) Previewer {
	return Previewer{places, cluster, slots}
}
