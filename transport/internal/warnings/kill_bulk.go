package warnings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// A bulk kill and the unkill of the same selection need not cover the same flags. This file names the kills of other writes.

const (
	maxKillWrites  = 10  // the writes that get a warning of their own
	maxKilledNames = 5   // the flags that such a warning names
	maxUnkillKeys  = 100 // the keys of a suggested command
)

// OfSeveralKills names the kills that the commands end, oldest first, if they come from more than one write.
func OfSeveralKills(env *fsm.Environment, commands []fsm.Command) (warnings problem.List) {
	var keys []string
	for _, c := range commands {
		if unkill, ok := c.(fsm.Unkill); ok {
			keys = append(keys, unkill.Key)
		}
	}
	writes := describeKillWrites(env, keys)
	if len(writes) < 2 {
		return nil
	}
	for _, text := range writes {
		warnings = append(warnings, problem.New(problem.SeveralKills, "this ends the kill of %s", text))
	}
	return warnings.Limit(maxKillWrites, "it also ends the kills of %d more writes")
}

// OfEarlierKills names the selected flags of a bulk kill that were killed already, and the command that ends only the new kills.
func OfEarlierKills(env *fsm.Environment, earlier, newlyKilled []string) (warnings problem.List) {
	for _, text := range describeKillWrites(env, earlier) {
		warnings = append(warnings, problem.New(problem.AlreadyKilled, "already killed: %s", text))
	}
	warnings = warnings.Limit(maxKillWrites, "%d more writes have killed selected flags")
	if last := len(warnings) - 1; last >= 0 && len(newlyKilled) > 0 && len(newlyKilled) <= maxUnkillKeys {
		warnings[last] = warnings[last].WithCommand("to end only the new kills",
			"hoist flag unkill "+strings.Join(newlyKilled, " ")+ChangeOptionIn(env))
	}
	return warnings
}

// describeKillWrites describes each write that has killed some of the flags, oldest first.
func describeKillWrites(env *fsm.Environment, keys []string) (texts []string) {
	byRevision := map[uint64][]string{}
	for _, key := range keys {
		if kill, _ := env.KillOf(key); kill != nil {
			byRevision[kill.Revision] = append(byRevision[kill.Revision], key)
		}
	}
	for _, revision := range slices.Sorted(maps.Keys(byRevision)) {
		flags := byRevision[revision]
		kill, _ := env.KillOf(flags[0])
		names := strings.Join(flags[:min(len(flags), maxKilledNames)], ", ")
		if len(flags) > maxKilledNames {
			names += fmt.Sprintf(" and %d more", len(flags)-maxKilledNames)
		}
		texts = append(texts, names+" "+describeAuthor(kill.By, kill.At, kill.Reason))
	}
	return texts
}

// describeAuthor returns who has made a stop, when and why, as in `by ann at 2030-01-01T00:00:00Z (“slow”)`.
func describeAuthor(by model.Actor, at int64, reason string) string {
	name := actorName(by)
	if by.Kind == model.ActorSystem {
		name = "hoist"
	}
	text := "by " + name + " at " + problem.TimeText(at)
	if reason == "" {
		return text
	}
	return text + " (“" + reason + "”)"
}
