// This file detects writes without a visible effect, such as a rule on a disabled flag, and suggests the command that would make them
// visible.

package flagcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// noEffectHint explains why no user sees a write to a flag, and gives the command that fixes it. It returns "" if some user may see the
// write.
func noEffectHint(s *hoistv1.FlagState) string {
	f := s.GetFlag()
	key := f.GetKey()
	switch onlyVariant, ok := onlyServedVariant(f); {
	case f == nil || f.GetKind() == "config" && !f.GetArchived():
		return ""
	case f.GetArchived():
		return fmt.Sprintf("no effect while the flag is archived: hoist flag archive %s --undo", key)
	case s.GetKilled():
		return fmt.Sprintf("no effect while the flag is killed: hoist flag unkill %s", key)
	case !f.GetEnabled():
		return fmt.Sprintf("no effect until the flag is enabled: hoist flag enable %s", key)
	case ok && onlyVariant == f.GetOff() && len(s.GetExposures()) == 0 && firstOnVariant(f) != "":
		return fmt.Sprintf("all users get %s, as if the flag were disabled: hoist flag set %s --default %s",
			onlyVariant, key, firstOnVariant(f))
	}
	return ""
}

// onlyServedVariant reports whether a flag can serve only one variant while it is enabled, and returns that variant.
func onlyServedVariant(f *hoistv1.Flag) (variant string, ok bool) {
	var served []string
	serves := []*hoistv1.Serve{f.GetDefault()}
	for _, r := range f.GetRules() {
		serves = append(serves, r.GetThen())
	}
	for _, s := range serves {
		if s.GetSplit() == nil {
			served = append(served, s.GetVariant())
			continue
		}
		for _, w := range s.GetSplit().GetWeights() {
			if w.GetWeight() > 0 && w.GetVariant() != "" {
				served = append(served, w.GetVariant())
			}
		}
	}
	slices.Sort(served)
	served = slices.Compact(served)
	return served[0], len(served) == 1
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

// scheduleNoEffectHint is noEffectHint for a schedule, based on the flag's current state.
func scheduleNoEffectHint(ctx context.Context, a *command.App, n *remote.Node, schedule *hoistv1.Schedule) string {
	response, err := n.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: n.Environment, Key: schedule.GetFlag()})
	if err != nil {
		return "" // the schedule was created; the hint is optional
	}
	f := response.GetState().GetFlag()
	onlyVariant, ok := onlyServedVariant(f)
	splitOwner := ""
	for _, override := range response.GetState().GetExposures() {
		if owner := override.GetOwner(); strings.HasPrefix(owner, model.OwnerExperiment) || strings.HasPrefix(owner, model.OwnerRollout) {
			splitOwner = owner
		}
	}
	switch on := firstOnVariant(f); {
	case f.GetKind() == "config", f.GetArchived(), response.GetState().GetKilled(),
		schedule.GetAction() != "ENABLE" && schedule.GetAction() != "DISABLE":
		return noEffectHint(response.GetState())
	case splitOwner != "" && f.GetEnabled() && schedule.GetAction() == "DISABLE":
		return fmt.Sprintf("%s gets no users while the flag is disabled", splitOwner)
	case splitOwner == "" && ok && onlyVariant == f.GetOff() && on != "":
		return fmt.Sprintf(
			"no effect: the flag serves %s to all users, enabled or not. To serve %s at that time: --value %s instead of --%s",
			onlyVariant, on, on, map[string]string{"ENABLE": "enable", "DISABLE": "disable"}[schedule.GetAction()])
	case f.GetEnabled() == (schedule.GetAction() == "ENABLE"):
		return fmt.Sprintf("no effect: the flag is already %s", map[bool]string{true: "enabled", false: "disabled"}[f.GetEnabled()])
	}
	return ""
}
