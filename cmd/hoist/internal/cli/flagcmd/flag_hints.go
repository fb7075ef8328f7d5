// This file explains writes without a visible effect, such as a rule on a disabled flag, and suggests the command that would make them
// visible. The server decides what is served: the hints read the write's effect, the flag's status and its timeline.

package flagcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// readFlag returns nil if the flag cannot be read. The write has succeeded, and a hint is optional.
func readFlag(ctx context.Context, n *remote.Node, key string) *hoistv1.GetFlagResponse {
	response, err := n.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: n.Environment, Key: key})
	if err != nil {
		return nil
	}
	return response
}

// replacesHint reports whether a warning of the server already explains why a write has no effect.
func replacesHint(code string) bool {
	return code == phrase.CodeNoDifference || code == phrase.CodeServesNobody
}

// writeHint is noEffectHint for the response to a write.
func writeHint(ctx context.Context, a *command.App, n *remote.Node, response *hoistv1.FlagReceipt) string {
	s := response.GetState()
	if status := s.GetStatus(); status != statusOn && status != statusOff {
		return noEffectHint(a, s, nil)
	}
	timeline := readFlag(ctx, n, s.GetFlag().GetKey()).GetTimeline()
	if response.GetReceipt().GetDryRun() { // the timeline lacks the write
		timeline = &hoistv1.FlagTimeline{Upcoming: timeline.GetUpcoming()}
		if len(s.GetExposures()) > 0 {
			return ""
		}
	}
	return noEffectHint(a, s, timeline)
}

// noEffectHint explains why no user sees a write to a flag, and gives the command that fixes it. It returns "" if some user may see the
// write, now or after a pending change.
func noEffectHint(a *command.App, s *hoistv1.FlagState, timeline *hoistv1.FlagTimeline) string {
	f := s.GetFlag()
	key, off := f.GetKey(), f.GetOff()
	selectsUsers := len(f.GetRules()) > 0 && f.GetDefault().GetSplit() == nil || len(s.GetExposures()) > 0
	var hint string
	switch {
	case s.GetStatus() == statusKilled:
		hint = "no effect while the flag is killed: hoist flag unkill " + key
	case s.GetStatus() == statusArchived:
		hint = "no effect while the flag is archived: hoist flag archive " + key + " --undo"
	case len(timeline.GetUpcoming()) > 0 || timeline.GetPartial():
		return ""
	case s.GetStatus() == statusOff && selectsUsers && off != "" && f.GetDefault().GetVariant() != off:
		hint = fmt.Sprintf("no effect until the flag is enabled, which also serves its default to all other users. "+
			"To keep them at %s: hoist flag set %s --enabled --default %[1]s", off, key)
	case s.GetStatus() == statusOff && !selectsUsers && f.GetDefault().GetVariant() != "" && f.GetDefault().GetVariant() != off:
		hint = fmt.Sprintf("no effect until the flag is enabled. To serve %s to all users: hoist flag enable %s",
			f.GetDefault().GetVariant(), key)
	case s.GetStatus() == statusOff:
		hint = "no effect until the flag is enabled: hoist flag enable " + key
	case servesOnlyOff(f, timeline) && len(s.GetExposures()) == 0 && f.GetDefault().GetVariant() == off:
		hint = fmt.Sprintf("all users get %s until a target, rule or rollout selects some. "+
			"To serve %s to all of them: hoist flag set %s --default %[2]s",
			off, firstOnVariant(f), key)
	default:
		return ""
	}
	return hint + a.ScopedOptions()
}

// servesOnlyOff reports whether all users get the off variant, although the flag has another.
func servesOnlyOff(f *hoistv1.Flag, timeline *hoistv1.FlagTimeline) bool {
	return f.GetOff() != "" && timeline.GetOnlyVariant() == f.GetOff() && firstOnVariant(f) != ""
}

// firstOnVariant returns the first variant other than the off variant, or "".
func firstOnVariant(f *hoistv1.Flag) string {
	for _, v := range f.GetVariants() {
		if v.GetKey() != f.GetOff() {
			return v.GetKey()
		}
	}
	return ""
}

// scheduleHint explains why a new schedule affects no user, or warns that it starves a rollout or an experiment.
func scheduleHint(ctx context.Context, a *command.App, n *remote.Node, schedule *hoistv1.Schedule, effect *hoistv1.Effect) string {
	response := readFlag(ctx, n, schedule.GetFlag())
	s, timeline := response.GetState(), response.GetTimeline()
	enables, disables := schedule.GetAction() == string(model.ActionEnable), schedule.GetAction() == string(model.ActionDisable)
	for _, override := range s.GetExposures() {
		owner := override.GetOwner()
		if disables && s.GetStatus() == statusOn &&
			(strings.HasPrefix(owner, model.OwnerExperiment) || strings.HasPrefix(owner, model.OwnerRollout)) {
			return fmt.Sprintf("%s gets no users while the flag is disabled", owner)
		}
	}
	switch f := s.GetFlag(); {
	case s.GetStatus() != statusOn && s.GetStatus() != statusOff:
		return noEffectHint(a, s, nil)
	case effect == nil || effect.GetFlagCount() > 0 || effect.GetPartial():
		return ""
	case !enables && !disables:
		return noEffectHint(a, s, timeline)
	case disables && s.GetStatus() == statusOff:
		return "no effect: the flag is already disabled"
	case servesOnlyOff(f, timeline) && len(timeline.GetUpcoming()) == 0 && f.GetDefault().GetVariant() == f.GetOff():
		on := firstOnVariant(f)
		remedy := fmt.Sprintf("--value %s instead of --%s", on, strings.ToLower(schedule.GetAction()))
		if s.GetStatus() == statusOff { // a scheduled value would not enable the flag
			remedy = fmt.Sprintf("hoist flag set %s --default %s%s", f.GetKey(), on, a.ScopedOptions())
		}
		return fmt.Sprintf("no effect: the flag serves %s to all users, enabled or not. To serve %s at that time: %s",
			f.GetOff(), on, remedy)
	case enables && s.GetStatus() == statusOn:
		return "no effect: the flag is already enabled"
	}
	return fmt.Sprintf("no effect on what the flag will serve: hoist flag get %s", schedule.GetFlag())
}
