package wire

import (
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// EncodeChange converts a change request to a message. Events are included only if detail is set. The caller adds the items, which are
// expensive to compute.
func EncodeChange(env *fsm.Environment, c *fsm.Change, detail bool) *hoistv1.Change {
	m := &hoistv1.Change{
		Id: c.ID, Kind: string(c.Kind), Status: string(c.Status), Environment: env.Key(), Title: c.Title, Notes: c.Notes,
		Author: EncodeActor(c.Author), Approvals: encodeApprovals(c.Approvals), RequiredApprovals: int32(c.Required),
		BaseRevision: c.Base, DiffHash: c.Hash, CreatedAt: millis(c.CreatedAt), ScheduledAt: optionalMillis(c.NotBefore), Timezone: c.Zone,
		ExecutedAt: optionalMillis(c.ExecutedAt), ExecutedRevision: c.Executed, Cause: causeOfChange(c), CorrelationId: c.Correlation,
		Revision: c.Revision, Allowed: c.ActionNames(), Guard: EncodeChangeGuard(env, c), Reviewers: c.Reviewers,
		StartAt: optionalMillis(c.StartAt), RevertedPromotionId: c.Reverts, WrittenFlags: writtenFlags(c), AutoApply: c.AutoApply,
		TriggeredBy: c.TriggeringLogins(), UsedSegments: usedSegments(c),
	}
	for _, editor := range c.Editors {
		m.Editors = append(m.Editors, EncodeActor(editor))
	}
	if detail {
		m.Events = encodeChangeEvents(c)
	}
	return m
}

// EncodePromotion turns a promotion into a message, without its items.
func EncodePromotion(state *fsm.State, env *fsm.Environment, c *fsm.Change, detail bool) *hoistv1.Promotion {
	p := c.Promotion
	m := &hoistv1.Promotion{
		Id: c.ID, Status: string(c.Status), SourceEnvironment: p.Source, TargetEnvironment: env.Key(), PromotionType: string(p.Type),
		ConfigIds: p.ConfigIDs, FlagIds: p.FlagIDs, KeyPatterns: p.KeyPatterns, Notes: c.Notes, Approvals: encodeApprovals(c.Approvals),
		RequiredApprovals: int32(c.Required), ScheduledAt: optionalMillis(c.NotBefore), Timezone: c.Zone, CreatedBy: EncodeActor(c.Author),
		CreatedAt: millis(c.CreatedAt), ExecutedAt: optionalMillis(c.ExecutedAt),
		ExecutedRevision: c.Executed, CorrelationId: c.Correlation,
		Revision: c.Revision, Stale: state.Stale(env, c), Cause: causeOfChange(c),
		Allowed: c.ActionNames(), RollbackRequests: encodeApprovals(c.Undo),
		Guard: EncodeChangeGuard(env, c), Reviewers: c.Reviewers, StartAt: optionalMillis(c.StartAt), RollbackChangeId: c.RevertedBy,
		KeepSegments: p.KeepSegments, ReplaceSegments: p.ReplaceSegments, WrittenFlags: writtenFlags(c),
		OverwriteSegments: p.OverwritesSegments, Force: c.IsForced(), TriggeredBy: c.TriggeringLogins(),
	}
	if v := p.Validation; v != nil {
		m.Validation = &hoistv1.PromotionValidation{Valid: v.Valid, At: millis(v.At), SourceRevision: v.SourceRevision,
			TargetRevision: v.TargetRevision, DiffHash: v.Hash}
		for _, f := range v.Findings {
			m.Validation.Findings = append(m.Validation.Findings, &hoistv1.PromotionFinding{
				Severity: f.Severity, Code: f.Code, Kind: string(f.Kind), Key: f.Key, Message: fsm.Reword(f.Message)})
		}
	}
	if detail {
		m.Events = encodeChangeEvents(c)
	}
	return m
}

// usedSegments returns the keys of the segments that the items of an open request would use.
func usedSegments(c *fsm.Change) (keys []string) {
	if c.Footprint == nil {
		return nil
	}
	for _, node := range c.Footprint.Uses {
		if key, isSegment := strings.CutPrefix(node, "segment/"); isSegment {
			keys = append(keys, key)
		}
	}
	return keys
}

// writtenFlags returns the keys of the first flags that an open request or a scheduled promotion writes.
func writtenFlags(c *fsm.Change) (keys []string) {
	const maxKeys = 1000
	if c.Footprint != nil {
		for _, node := range c.Footprint.Writes {
			if key, isFlag := strings.CutPrefix(node, "flag/"); isFlag {
				keys = append(keys, key)
			}
		}
	} else if c.Open() { // a request that only kills has no footprint
		for _, command := range c.Commands() {
			if kill, ok := command.(fsm.Kill); ok {
				keys = append(keys, kill.Key)
			}
		}
	}
	return keys[:min(len(keys), maxKeys)]
}

func encodeApprovals(list []fsm.ChangeApproval) (out []*hoistv1.ChangeApproval) {
	for _, a := range list {
		out = append(out, &hoistv1.ChangeApproval{By: EncodeActor(a.By), At: millis(a.At), Comment: a.Comment})
	}
	return out
}

func encodeChangeEvents(c *fsm.Change) (out []*hoistv1.ChangeEvent) {
	for _, e := range c.Events {
		out = append(out, &hoistv1.ChangeEvent{Revision: e.Revision, At: millis(e.At), Actor: EncodeActor(e.Actor),
			Move: string(e.Action), From: string(e.From), To: string(e.To), Comment: e.Comment})
	}
	return out
}

// EncodeGovernance converts an environment's effective policy to a message.
func EncodeGovernance(g model.Governance) *hoistv1.EnvironmentPolicy {
	scopes := make(map[string]*hoistv1.Scope, len(g.ApproverScopes))
	for group, scope := range g.ApproverScopes {
		scopes[group] = &hoistv1.Scope{Terms: scope}
	}
	return &hoistv1.EnvironmentPolicy{RequiredApprovals: int32(g.RequiredApprovals), Approvers: g.Approvers, AllowFrom: g.AllowFrom,
		Protected: g.Protected, MaxStep: float64(g.MaxStep) / 1000, TemporaryOwner: g.TemporaryOwner, Rollouts: g.Rollouts,
		Guard: g.Guard.DurationText(), GuardTemplate: g.Guard.Template, ApproverScopes: scopes, TeamApproval: g.TeamApproval,
		EditorsMayKill: g.EditorsMayKill}
}

// StepTexts describes each step of a plan, including generated steps.
func StepTexts(p *model.Plan) (texts []string) {
	for _, step := range p.ExpandedSteps() {
		texts = append(texts, stepText(&step))
	}
	return texts
}

// causeOfChange returns why a change request or promotion has failed, was rejected, or was cancelled by the cluster.
func causeOfChange(c *fsm.Change) string {
	if n := len(c.Events); c.Cause == "" && n > 0 {
		if last := c.Events[n-1]; last.Action == fsm.ChangeActionCancel && last.Actor.Kind == model.ActorSystem {
			return fsm.Reword(last.Comment)
		}
	}
	if c.Status == fsm.ChangeFailed {
		return phrase.AfterFailure(fsm.Reword(c.Cause))
	}
	return fsm.Reword(c.Cause)
}
