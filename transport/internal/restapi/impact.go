package restapi

import (
	"context"

	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// REST bodies of an impact report.
type (
	impactBody struct {
		Effect string `json:"effect,omitempty"` // The exact effect, to which the sample adds numbers.
		// Recent users that were compared. 0 means that there is no data.
		Users   uint32 `json:"users"`
		Changed uint32 `json:"changed"` // Users who would get another result from any flag.
		// Users who would get another result later. Absent if nothing is deferred.
		ChangedLater *uint32                 `json:"changedLater,omitzero"`
		Flags        []impactFlagBody        `json:"flags"`                // Flags whose result changes, most users first.
		LaterFlags   []impactFlagBody        `json:"laterFlags,omitempty"` // Flags whose result changes later, most users first.
		Groups       []impactGroupBody       `json:"groups"`               // Changed results by flag, rule and variant, most users first.
		Applications []impactApplicationBody `json:"applications"`         // Applications that contributed the users.
		Gaps         []string                `json:"gaps"`                 // Why the report is incomplete.
		Disabled     bool                    `json:"disabled"`             // The server keeps no contexts, because no_preview is set.
	}
	impactFlagBody struct {
		Key    string `json:"key"`
		Change string `json:"change"` // added, modified, removed, or indirect: through a segment or a prerequisite.
		Users  uint32 `json:"users"`
	}
	impactGroupBody struct {
		Flag         string `json:"flag"`
		BeforeRuleID string `json:"beforeRuleId"`     // Empty for the default.
		RuleID       string `json:"ruleId"`           // Empty for the default.
		Reason       string `json:"reason,omitempty"` // Set if neither a rule nor the default decides after the change.
		Before       string `json:"before"`           // Variant; empty for a config or the default in code.
		After        string `json:"after"`
		Users        uint32 `json:"users"`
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
