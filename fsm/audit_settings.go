package fsm

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/fieldchange"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// Policies, tokens and other settings have no history, so their audit events list the fields that changed. This file selects those fields
// for each kind of object. The result is hashed: a new field needs a new state version, and must never hold a secret.

// unhashedChanges are the changed fields of an audit event whose state version has no place for them.
type unhashedChanges struct {
	seq     uint64
	changes string
}

// maxUnhashedChanges limits the unhashedChanges in the state. They are needed only until the leader has queued their notifications.
const maxUnhashedChanges = 256

// auditSettings appends an audit event whose reason begins with the changed fields.
func (s *State) auditSettings(event model.Audit, changes string) {
	if s.version >= stateversion.AuditedSettings {
		event.Reason = fieldchange.Join(changes, event.Reason)
	} else if changes != "" {
		kept := s.audit.unhashedChanges[max(0, len(s.audit.unhashedChanges)-maxUnhashedChanges+1):]
		s.audit.unhashedChanges = append(slices.Clip(kept), unhashedChanges{s.audit.seq + 1, changes})
	}
	s.audit.append(event)
}

// ReasonWithChanges returns the reason of a recent audit event, with the settings that it changed. It differs from the event's own reason
// only before state version 12.
func (a *auditLog) ReasonWithChanges(event *model.Audit) string {
	for _, kept := range a.audit.unhashedChanges {
		if kept.seq == event.Seq {
			return fieldchange.Join(kept.changes, event.Reason)
		}
	}
	return event.Reason
}

// describeChanges compares the fields that view selects. Either object may be nil.
func describeChanges[T any](before, after *T, view func(*T) any, hidden ...string) string {
	encode := func(object *T) []byte {
		if object == nil {
			return nil
		}
		return mustEncode(view(object))
	}
	return fieldchange.Describe(encode(before), encode(after), hidden...)
}

func allFields[T any](object *T) any { return object }

// formatEnd formats a time in unix ms. The result is empty for 0, which means never.
func formatEnd(at int64) string {
	if at == 0 {
		return ""
	}
	return time.UnixMilli(at).UTC().Format(time.RFC3339)
}

// policyChanges compares the policies in force, so that the old value of a field is never "none" just because it was the default.
func policyChanges(before, after model.Governance) string {
	return describeChanges(&before, &after, func(g *model.Governance) any {
		return struct {
			Protected         bool                      `json:"protected"`
			RequiredApprovals int                       `json:"requiredApprovals"`
			Rollouts          string                    `json:"rollouts"`
			TeamApproval      bool                      `json:"teamApproval"`
			EditorsMayKill    bool                      `json:"editorsMayKill"`
			Approvers         []string                  `json:"approvers,omitempty"`
			ApproverScopes    map[string]model.Selector `json:"approverScopes,omitempty"`
			AllowFrom         []string                  `json:"allowFrom,omitempty"`
			MaxStep           string                    `json:"maxStep"`
			TemporaryOwner    bool                      `json:"temporaryOwner"`
			Guard             model.Duration            `json:"guard,omitzero"`
			GuardTemplate     string                    `json:"guardTemplate,omitempty"`
		}{
			g.Protected, g.RequiredApprovals, g.Rollouts, g.TeamApproval, g.EditorsMayKill, g.Approvers, g.ApproverScopes, g.AllowFrom,
			model.Percent(g.MaxStep).String(), g.TemporaryOwner, g.Guard.For, g.Guard.Template,
		}
	})
}

// tokenChanges compares the permissions of a token. A revoked token has none.
func tokenChanges(before, after *Token) string {
	if before != nil && before.RevokedAt > 0 && after.ClientsDismissed {
		return describeChanges(before, after, func(t *Token) any {
			return struct {
				ClientsDismissed bool `json:"clientsDismissed"`
			}{t.ClientsDismissed}
		})
	}
	if after.RevokedAt > 0 {
		after = nil
	}
	return describeChanges(before, after, func(t *Token) any {
		return struct {
			Owner        string                `json:"owner,omitempty"`
			Kind         string                `json:"kind"`
			Name         string                `json:"name,omitempty"`
			Role         model.Role            `json:"role,omitempty"`
			Roles        map[string]model.Role `json:"roles,omitempty"`
			ScopedRoles  []model.ScopedRole    `json:"scopedRoles,omitempty"`
			Environments []string              `json:"environments,omitempty"`
			Everywhere   bool                  `json:"everywhere,omitzero"`
			Scope        model.Selector        `json:"scope,omitempty"`
			Groups       []string              `json:"groups,omitempty"`
			ActAs        bool                  `json:"actAs,omitzero"`
			Origins      []string              `json:"origins,omitempty"`
			Action       model.TriggerAction   `json:"action,omitempty"`
			Flags        []string              `json:"flags,omitempty"`
			Expires      string                `json:"expires,omitempty"`

			Reviewed           bool              `json:"reviewed,omitzero"`
			AllowsUnknownUsers bool              `json:"allowsUnknownUsers,omitzero"`
			Logins             map[string]string `json:"logins,omitempty"`
		}{
			t.Owner, t.Kind.DisplayName(), t.Name, t.Role, t.Roles, t.ScopedRoles, t.Environments, t.Everywhere, t.Scope, t.Groups,
			t.ActAs, t.Origins, t.Action, t.Flags, formatEnd(t.Expires), t.Reviewed, t.AllowsUnknownUsers, t.Logins,
		}
	})
}

// notificationTargetChanges compares the revisions of the URL and the secret, because re-encryption changes only their ciphertexts.
func notificationTargetChanges(before, after *NotificationTarget) string {
	return describeChanges(before, after, func(t *NotificationTarget) any {
		return struct {
			NotificationSettings
			URL    uint64 `json:"url"`
			Secret uint64 `json:"secret,omitzero"`
		}{t.Settings, t.URLRevision, t.SecretRevision}
	}, "url", "secret")
}

// templateChanges hides the parts of a plan that can have URLs and headers.
func templateChanges(before, after *model.PlanTemplate) string {
	return describeChanges(before, after, func(t *model.PlanTemplate) any {
		return struct {
			Description string `json:"description,omitempty"`
			Default     bool   `json:"default,omitzero"`
			*model.Plan
			Name   string           `json:"name,omitempty"` // this and the next two fields replace those of Plan, which are written if empty
			Flag   string           `json:"flag,omitempty"`
			Target model.PlanTarget `json:"target,omitzero"`
		}{Description: t.Description, Default: t.Default, Plan: t.Plan, Target: t.Plan.Target}
	}, "steps", "blueGreen", "analysis")
}

// freezeChanges has what the verb and the reason of a freeze's event leave open.
func freezeChanges(before, after *model.Frozen) string {
	return describeChanges(before, after, func(f *model.Frozen) any {
		return struct {
			Flag  string `json:"flag,omitempty"`
			Until string `json:"until,omitempty"`
		}{f.Flag, formatEnd(f.Until)}
	})
}

// orderChanges compares the order of a tenant's environments.
func orderChanges(before, after *tenant) string {
	return describeChanges(before, after, func(t *tenant) any {
		var keys []string
		for _, e := range t.environments {
			keys = append(keys, e.key)
		}
		return map[string][]string{"order": keys}
	})
}
