package clustercmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/restore"
)

// This file prints what "hoist cluster restore" and "hoist cluster recover" have in common.

// freezeHelp describes the option --freeze.
const freezeHelp = "start with the cluster frozen, so that rollouts, schedules and scheduled change requests wait"

// showList prints a heading and its lines, unless there are none.
func showList(a *command.App, heading string, lines []string) {
	if len(lines) > 0 {
		a.Notef("%s:", heading)
	}
	for _, line := range lines {
		a.Notef("  %s", line)
	}
}

// showPreview lists the mitigations that end if next replaces current, and the work that starts. current is nil if it is lost. options are
// those that next was built with, and canKeep is whether the command has options that keep mitigations.
func showPreview(a *command.App, next, current *fsm.State, options restore.Options, canKeep bool) {
	p := restore.Compare(next, current, time.Now().UnixMilli())
	remedy := func(used bool, option string) string {
		if used || options.KeepMitigations || !canKeep {
			return ""
		}
		return "; " + option + " prevents that"
	}
	keepKills, keepAll := remedy(options.KeepKills, "--keep-kills"), remedy(false, "--keep-mitigations")
	if options.KeepKills || options.KeepMitigations {
		showList(a, "these kills end, because the earlier state has no such flag, or the kill cannot be repeated", p.KillsEnding)
	} else {
		showList(a, "these kills end"+keepKills, p.KillsEnding)
	}
	showList(a, "these flags stay killed, but serve another result"+keepKills, p.KillsChanging)
	showList(a, "these flags are killed again", p.KillsReturning)
	showList(a, "these flags are disabled now and become enabled"+keepAll, p.FlagsEnabled)
	showList(a, "these cuts end, so users get the feature again"+keepAll, p.CutsEnding)
	showList(a, "these writes were reverted by their guards, and are in effect again"+keepAll, p.WritesReverted)
	if options.Freeze {
		showList(a, "these freezes are replaced by the freeze of the cluster", p.FreezesEnding)
	} else {
		showList(a, "these freezes end; --freeze starts with the whole cluster frozen", p.FreezesEnding)
	}
	showList(a, "this work resumes", p.Resuming)
	showList(a, "this work is overdue and runs at once; --freeze holds it", p.Overdue)
	showList(a, "this work is overdue and runs when its freeze ends", p.Held)
	if current != nil {
		showTokenChanges(a, next, current)
	}
}

// showKept lists the mitigations that the backup alone would end, and that its amended state keeps.
func showKept(a *command.App, backup, amended, current *fsm.State) {
	now := time.Now().UnixMilli()
	plain, p := restore.Compare(backup, current, now), restore.Compare(amended, current, now)
	showKeptOf := func(heading string, all, lost []string) {
		showList(a, heading, slices.DeleteFunc(all, func(line string) bool { return slices.Contains(lost, line) }))
	}
	showKeptOf("these kills are kept", plain.KillsEnding, p.KillsEnding)
	showKeptOf("these flags stay disabled or killed", plain.FlagsEnabled, p.FlagsEnabled)
	showKeptOf("these cuts are kept; --discard-cuts restores what an edit has changed", plain.CutsEnding, p.CutsEnding)
	showKeptOf("these writes stay reverted", plain.WritesReverted, p.WritesReverted)
	showKeptOf("these freezes are kept", plain.FreezesEnding, p.FreezesEnding)
	showKeptOf("this work is paused, aborted or cancelled; resume or repeat what should still run",
		slices.Concat(plain.Resuming, plain.Overdue, plain.Held), slices.Concat(p.Resuming, p.Overdue, p.Held))
	revoked, _ := changedTokens(backup, current, now)
	reactivated, _ := changedTokens(amended, current, now)
	showKeptOf("these tokens stay revoked", describeTokens(revoked), describeTokens(reactivated))
}

// showReturningFreezes lists the freezes of a backup that have ended since. They are those that the opposite replacement would end.
func showReturningFreezes(a *command.App, backup, current *fsm.State) {
	showList(a, "these freezes are in the backup, and apply again", restore.Compare(current, backup, time.Now().UnixMilli()).FreezesEnding)
}

// showUnfreeze explains how to end a freeze of the cluster. targetOptions select the cluster.
func showUnfreeze(a *command.App, targetOptions string) {
	a.Notef("the cluster is frozen; cancel or pause the work that must not run, then: hoist env unfreeze --whole cluster%s", targetOptions)
}

// showTokenChanges lists the tokens that a restore affects. Tokens revoked since the backup become valid again, and newer tokens stop
// working.
func showTokenChanges(a *command.App, backup, current *fsm.State) {
	reactivated, invalidated := changedTokens(backup, current, time.Now().UnixMilli())
	showList(a, "these tokens are invalid now and become valid again; revoke them again if necessary", describeTokens(reactivated))
	showList(a, "these tokens do not exist in the earlier state, and stop working", describeTokens(invalidated))
}

// warnOfOwnToken reports that a restore invalidates the token of the command. A secret contains the ID of its token.
func warnOfOwnToken(a *command.App, secret string, backup, current *fsm.State) {
	_, invalidated := changedTokens(backup, current, time.Now().UnixMilli())
	if slices.ContainsFunc(invalidated, func(t *fsm.Token) bool { return strings.Contains(secret, t.ID) }) {
		a.Notef("warning: the token that you are using stops working; for later commands, such as an unfreeze, use a token of the backup")
	}
}

func describeTokens(tokens []*fsm.Token) (lines []string) {
	for _, x := range tokens {
		name := ""
		if x.Name != "" {
			name = fmt.Sprintf(" %q", x.Name)
		}
		lines = append(lines,
			fmt.Sprintf("%s  %s token%s of %s in tenant %s", x.ID, x.Kind.DisplayName(), name, cmp.Or(x.Owner, "nobody"), x.Tenant))
	}
	return lines
}

// changedTokens returns the tokens that become valid and those that become invalid when the state before replaces the present one.
func changedTokens(before, current *fsm.State, now int64) (reactivated, invalidated []*fsm.Token) {
	before.EachToken(func(t *fsm.Token) {
		// the oldest revoked tokens are pruned
		if is, known := current.Token(t.ID); !t.RevokedOrExpired(now) && (!known || is.RevokedOrExpired(now)) {
			reactivated = append(reactivated, t)
		}
	})
	current.EachToken(func(t *fsm.Token) {
		if _, known := before.Token(t.ID); !t.RevokedOrExpired(now) && !known {
			invalidated = append(invalidated, t)
		}
	})
	byID := func(a, b *fsm.Token) int { return strings.Compare(a.ID, b.ID) }
	slices.SortFunc(reactivated, byID)
	slices.SortFunc(invalidated, byID)
	return reactivated, invalidated
}
