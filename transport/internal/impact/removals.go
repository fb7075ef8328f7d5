package impact

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/cleanup"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/usage"
)

// removal is a flag that some or all clients can no longer evaluate.
type removal struct {
	key         string
	action      string // "deleting" and so on
	clientsOnly bool   // only client tokens lose it
	isArchived  bool   // its callers already use the default in their code
}

func (c *changes) removals() (list []removal) {
	add := func(key, action string, clientsOnly bool) {
		if old, _, ok := c.before.Flag(key); ok && !old.Archived() && (!clientsOnly || old.ClientVisible()) {
			list = append(list, removal{key: key, action: action, clientsOnly: clientsOnly})
		}
	}
	for _, key := range c.deleted {
		add(key, "deleting it", false)
	}
	for _, f := range c.flags {
		if f.Archived() {
			add(f.Key(), "archiving it", false)
		} else if !f.ClientVisible() {
			add(f.Key(), "clearing clientVisible", true)
		}
	}
	return list
}

func keysOf(removals []removal) (keys []string) {
	for _, r := range removals {
		keys = append(keys, r.key)
	}
	return keys
}

// InUse returns why applications may still evaluate flags of env, or nothing if the flags can be removed. action is a phrase such as
// "deleting it". It queries the other servers.
func (checker *Checker) InUse(ctx context.Context, env *fsm.Environment, action string, keys ...string) problem.List {
	var removals []removal
	for _, key := range keys {
		removals = append(removals, removal{key: key, action: action})
	}
	found := checker.findUses(ctx, env, removals)
	return append(found.warnings, found.caveats...)
}

func (checker *Checker) findUses(ctx context.Context, env *fsm.Environment, removals []removal) findings {
	return checkRemovals(env, removals, checker.Usage(ctx, env, usage.Query{Window: window, Flags: true, Keys: keysOf(removals)}))
}

// FlagsInUse is [Checker.UsesByFlag] without the archived flags, whose removal changes no result.
func (checker *Checker) FlagsInUse(ctx context.Context, env *fsm.Environment, action string, keys []string) map[string]string {
	served := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return isArchived(env, key) })
	return checker.UsesByFlag(ctx, env, action, served)
}

func isArchived(env *fsm.Environment, key string) bool {
	f, _, exists := env.Snapshot().Flag(key)
	return exists && f.Archived()
}

// UsesByFlag is [Checker.InUse] with one reason by key. It has none for a flag that no application needs.
func (checker *Checker) UsesByFlag(ctx context.Context, env *fsm.Environment, action string, keys []string) map[string]string {
	var removals []removal
	for _, key := range keys {
		if _, exists := env.Flag(key); exists {
			removals = append(removals, removal{key: key, action: action, isArchived: isArchived(env, key)})
		}
	}
	if len(removals) == 0 {
		return nil
	}
	return checker.findUses(ctx, env, removals).useByFlag
}

// checkRemovals warns about the removed flags that applications use or may use, according to their cleanup verdicts for the window. env
// is the environment before the write, and counts the usage of those flags.
func checkRemovals(env *fsm.Environment, removals []removal, counts *hoistv1.ListUsageResponse) (out findings) {
	advisor := cleanup.NewAdvisor(usage.Evidence(env, counts, time.Now().UnixMilli(), window))
	counted := map[string]*hoistv1.FlagUsage{}
	for _, f := range counts.GetFlags() {
		counted[f.GetKey()] = f
	}
	var possible, readers, unknown, gaps []string
	out.useByFlag = map[string]string{}
	for _, r := range removals {
		use := advisor.Use(r.key)
		warning := r.describeUse(counted[r.key])
		if warning == "" && use.Last > advisor.Since && !r.clientsOnly { // only the log has the evaluation
			warning = fmt.Sprintf("flag %s was evaluated today; %s makes callers use the default in their code",
				r.key, r.action)
		}
		if warning != "" {
			out.warnings = append(out.warnings, problem.New(problem.InUse, "%s", warning).About(model.ObjectFlag, r.key))
			out.useByFlag[r.key] = warning
			continue
		}
		if len(use.Gaps) > 0 {
			unknown, gaps = append(unknown, r.key), append(gaps, use.Gaps...)
			out.useByFlag[r.key] = describeUnknownUse([]string{r.key}, use.Gaps)
		}
		var names []string
		for _, reader := range use.Readers {
			if reader.ClientToken || !r.clientsOnly {
				names = append(names, reader.Name())
			}
		}
		if len(names) > 0 {
			possible, readers = append(possible, r.key), append(readers, names...)
			out.useByFlag[r.key] = describePossibleUse([]string{r.key}, names)
		}
	}
	if len(unknown) > 0 {
		out.caveats = problem.List{problem.New(problem.UsageUnknown, "%s", describeUnknownUse(unknown, gaps))}
	} else if len(out.warnings) > 0 {
		out.gaps = gapsOf(counts, "started") // a shorter history cannot change the verdict
	}
	if len(possible) > 0 {
		out.warnings = append(out.warnings, problem.New(problem.PossiblyInUse, "%s", describePossibleUse(possible, readers)))
	}
	return out
}

func describeUnknownUse(keys, gaps []string) string {
	return fmt.Sprintf("usage is unknown for %s: %s", summarize(keys, ", "), summarize(sortedSet(gaps), "; "))
}

func describePossibleUse(keys, readers []string) string {
	return fmt.Sprintf("no evaluation of %s was reported in 24h, but %s read all flags at once and may not report which they use",
		summarize(keys, ", "), summarize(sortedSet(readers), ", "))
}

func sortedSet(items []string) []string { return slices.Compact(slices.Sorted(slices.Values(items))) }

// describeUse returns "" if no application that loses the flag has used it.
func (r removal) describeUse(u *hoistv1.FlagUsage) string {
	var names []string
	var last time.Time
	for _, a := range u.GetApplications() {
		if !r.clientsOnly || a.GetClientToken() && (a.GetEvaluations() > 0 || a.GetUncounted()) {
			names = append(names, applicationName(a.GetApplication()))
			if at := a.GetLastUsed().AsTime(); at.After(last) {
				last = at
			}
		}
	}
	if len(names) == 0 && (r.clientsOnly || u.GetLastUsed() == nil) {
		return ""
	}
	if len(names) == 0 {
		names, last = []string{"applications"}, u.GetLastUsed().AsTime()
	}
	details := fmt.Sprintf("last %s ago", max(time.Since(last).Round(time.Second), time.Second))
	if n := u.GetEvaluations(); n > 0 && !r.clientsOnly {
		details = english.Plural(int(n), "evaluation", "") + " in 24h, " + details
	}
	if len(u.GetThrough()) > 0 && !r.clientsOnly {
		details += ", as a prerequisite of " + summarize(u.GetThrough(), ", ")
	}
	if r.isArchived {
		return fmt.Sprintf("flag %s is archived, but is still evaluated by %s (%s)", r.key, summarize(slices.Compact(names), ", "), details)
	}
	return fmt.Sprintf("flag %s is evaluated by %s (%s); %s makes them use the default in their code",
		r.key, summarize(slices.Compact(names), ", "), details, r.action)
}
