package restapi

import (
	"context"

	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// REST bodies of an impact report.
type (
	impactBody struct {
		// Describes which users would get a different result. It is derived from the definitions, whereas the numbers in this report come
		// from a sample of recently evaluated users.
		Effect string `json:"effect,omitempty"`
		// Number of recently evaluated users whose results were compared with and without the change. 0 means that there is no data.
		Users uint32 `json:"users"`
		// Number of compared users who would get a different result from at least one flag.
		Changed uint32 `json:"changed"`
		// Number of compared users who would get a different result later, when a schedule runs, a rollout advances or a kill ends. It is
		// absent if the whole change takes effect at once.
		ChangedLater *uint32 `json:"changedLater,omitzero"`
		// Flags whose result would change, starting with the flag that affects the most users.
		Flags []impactFlagBody `json:"flags"`
		// Flags whose result would change later, when a schedule runs, a rollout advances or a kill ends. The flag that affects the most
		// users is first.
		LaterFlags []impactFlagBody `json:"laterFlags,omitempty"`
		// The affected users, grouped by flag, rule and variant, starting with the largest group.
		Groups []impactGroupBody `json:"groups"`
		// Applications from whose evaluations the compared users were sampled.
		Applications []impactApplicationBody `json:"applications"`
		Gaps         []string                `json:"gaps"` // Why the report is incomplete.
		// True if no users can be compared, because the setting no_preview stops the server from keeping evaluation contexts.
		Disabled bool `json:"disabled"`
	}
	impactFlagBody struct {
		Key string `json:"key"`
		// How the flag changes: `added`, `modified`, `removed`, or `indirect` if a segment or prerequisite that it uses changes.
		Change string `json:"change"`
		Users  uint32 `json:"users"`
	}
	impactGroupBody struct {
		Flag string `json:"flag"`
		// ID of the rule that matches these users before the change. It is empty if they get the flag's `default`.
		BeforeRuleID string `json:"beforeRuleId"`
		// ID of the rule that matches these users after the change. It is empty if they get the flag's `default`.
		RuleID string `json:"ruleId"`
		// Why these users get neither a rule's result nor the flag's `default` after the change: DISABLED, PREREQUISITE_FAILED, or an error
		// code such as FLAG_NOT_FOUND.
		Reason string `json:"reason,omitempty"`
		// Variant that these users get before the change. It is empty for a config, or if applications use the fallback value in their
		// code.
		Before string `json:"before"`
		// Variant that these users get after the change.
		After string `json:"after"`
		Users uint32 `json:"users"`
	}
	impactApplicationBody struct {
		Name        string `json:"name"`
		ClientToken bool   `json:"clientToken"`
		Users       uint32 `json:"users"`
	}
)

// changeImpact returns the handler that reports the impact of an open change request or promotion.
func changeImpact(ops operations.Changes, find operations.ChangeFinder) func(context.Context, *rest.Call) (*rest.Reply, error) {
	return func(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
		m, err := ops.Impact(ctx, r.State, r.Caller, find, r.HTTP.PathValue("id"))
		if err != nil {
			return nil, err
		}
		b := impactBody{
			Effect:       m.GetEffect().GetSummary(),
			ChangedLater: m.ChangedLater,
			Users:        m.GetPeople(),
			Changed:      m.GetChanged(),
			Disabled:     m.GetOff(),
			Gaps:         append([]string{}, m.GetGaps()...),
			Flags:        []impactFlagBody{},
			Groups:       []impactGroupBody{},
			Applications: []impactApplicationBody{},
		}
		for _, f := range m.GetFlags() {
			b.Flags = append(b.Flags, impactFlagBody{f.GetKey(), f.GetChange(), f.GetPeople()})
		}
		for _, f := range m.GetLaterFlags() {
			b.LaterFlags = append(b.LaterFlags, impactFlagBody{f.GetKey(), f.GetChange(), f.GetPeople()})
		}
		for _, g := range m.GetGroups() {
			b.Groups = append(b.Groups, impactGroupBody{
				g.GetFlag(), g.GetBeforeRuleId(), g.GetRuleId(), g.GetReason(), g.GetBefore(), g.GetAfter(), g.GetPeople(),
			})
		}
		for _, a := range m.GetApplications() {
			b.Applications = append(b.Applications, impactApplicationBody{a.GetName(), a.GetClientToken(), a.GetPeople()})
		}
		return &rest.Reply{Value: b, Volatile: true}, nil
	}
}
