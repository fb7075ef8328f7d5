package operations

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// Limits of the warnings about open requests.
const (
	maxDivergingRequests = 20
	maxDivergingItems    = 5 // of one request
)

// filesComparison compares the open requests of an environment with flag files.
type filesComparison struct {
	state *fsm.State
	env   *fsm.Environment
	actor model.Actor // the caller, whose scope limits pruning
	files fsm.Content
	prune bool
	// keepsDrift is set if the apply keeps what other requests write. Only an earlier request from files matters then.
	keepsDrift bool
	isForced   bool
	isDiff     bool
	isWritten  map[string]bool // by node
}

// requestWarnings names the open change requests and promotions that would move the environment away from the files, and for a diff also
// those that hold a difference. It skips the request with the ID replacedID, whose content the caller is replacing.
func (fc filesComparison) requestWarnings(replacedID string) (found []*hoistv1.ManifestWarning) {
	for _, c := range fc.env.Changes() {
		mayDiverge, mayHold := !fc.keepsDrift || c.Files, fc.isDiff && len(fc.isWritten) > 0
		if !c.Open() || c.Kind == fsm.ChangeReview || c.ID == replacedID || !mayDiverge && !mayHold {
			continue
		}
		items, held := fc.compareRequest(c)
		if mayHold && len(held) > 0 {
			found = append(found, &hoistv1.ManifestWarning{Kind: "pending", Message: describeHoldingRequest(c, held), ChangeId: c.ID})
		}
		if !mayDiverge || len(items) == 0 {
			continue
		}
		if len(found) >= maxDivergingRequests {
			return append(found, &hoistv1.ManifestWarning{Kind: "request",
				Message: "further open requests differ from the files; to list all open requests: hoist change list --open"})
		}
		found = append(found, &hoistv1.ManifestWarning{Kind: "request", Message: describeDivergingRequest(c, items), ChangeId: c.ID,
			Informational: warnings.IsInformationalRequest(c, items, fc.isWritten, fc.isForced)})
	}
	return found
}

// compareRequest returns the items in which applying a request would add or alter a difference from the files, and those in which it would
// only remove differences. Both are names such as "flag checkout".
func (fc filesComparison) compareRequest(c *fsm.Change) (diverging, held []string) {
	mayWrite := fc.writtenKeys(c)
	files := filterContent(fc.files, mayWrite)
	if !fc.prune && len(files.Flags)+len(files.Segments)+len(files.Templates) == 0 {
		return nil, nil
	}
	after, err := fc.state.AfterChange(fc.env, c.ID)
	if err != nil {
		return nil, nil // a request that cannot be applied changes nothing, and its blockers report the error
	}
	present := map[string]*hoistv1.ManifestChange{}
	for _, d := range fc.differences(fc.env, files, mayWrite) {
		present[d.GetObject()+" "+d.GetKey()] = d
	}
	for _, d := range fc.differences(after, files, mayWrite) {
		name := d.GetObject() + " " + d.GetKey()
		if isPartOfDifference(d, present[name]) {
			continue
		}
		if !proto.Equal(d, present[name]) {
			diverging = append(diverging, name)
		}
		delete(present, name)
	}
	return diverging, slices.Sorted(maps.Keys(present))
}

// isPartOfDifference reports whether part has some of the lines of whole, but not all, and no others. whole may be nil.
func isPartOfDifference(part, whole *hoistv1.ManifestChange) bool {
	isNew := func(line string) bool { return !slices.Contains(whole.GetLines(), line) }
	lines := part.GetLines()
	return part.GetAction() == whole.GetAction() && len(lines) < len(whole.GetLines()) && !slices.ContainsFunc(lines, isNew)
}

// writtenKeys returns a function that reports whether a request may write an object with a key. Comparing only these objects keeps the
// cost of a small request independent of the size of the files.
func (fc filesComparison) writtenKeys(c *fsm.Change) keyFilter {
	keys, anyKey := map[string]bool{}, c.Reverts != ""
	for _, item := range fc.state.Items(fc.env, c) {
		keys[item.Key] = true
	}
	for _, command := range c.Commands() {
		target := fsm.TargetOf(command)
		keys[target.Key], anyKey = true, anyKey || target.Object == model.ObjectEnvironment
	}
	return func(key string) bool { return anyKey || keys[key] }
}

type keyFilter func(key string) bool

// differences returns what applying the files to env would change in the objects with the selected keys.
func (fc filesComparison) differences(env *fsm.Environment, files fsm.Content, selects keyFilter) []*hoistv1.ManifestChange {
	scope := model.Scope{Tenant: env.Tenant(), Environment: env.Key()}
	commands := slices.DeleteFunc(fsm.Diff(scope, env, files, fc.prune), func(c fsm.Command) bool { return !selects(fsm.TargetOf(c).Key) })
	commands, _ = limitPruning(fc.state, env, fc.actor, commands)
	return describeCommands(env, commands)
}

// filterContent returns the objects with the selected keys, and the schedules of such flags.
func filterContent(all fsm.Content, selects keyFilter) fsm.Content {
	all.Flags = slices.DeleteFunc(slices.Clone(all.Flags), func(f *evaluator.Flag) bool { return !selects(f.Key) })
	all.Segments = slices.DeleteFunc(slices.Clone(all.Segments), func(s *evaluator.Segment) bool { return !selects(s.Key) })
	all.Schedules = slices.DeleteFunc(slices.Clone(all.Schedules), func(s *model.Schedule) bool { return !selects(s.Flag) })
	all.Templates = slices.DeleteFunc(slices.Clone(all.Templates), func(t *model.PlanTemplate) bool { return !selects(t.Key) })
	return all
}

// nameRequest returns the name of a request in a sentence, and the CLI command that manages it.
func nameRequest(c *fsm.Change) (subject, command string) {
	noun, command := "change request", "change"
	if c.Kind == fsm.ChangePromotion {
		noun, command = "promotion", "promotion"
	}
	subject = noun + " " + c.ID
	if c.Title != "" {
		subject += fmt.Sprintf(" (%q)", c.Title)
	}
	return subject, command
}

func describeHoldingRequest(c *fsm.Change, items []string) string {
	subject, _ := nameRequest(c)
	status := "awaits approval"
	switch c.Status {
	case fsm.ChangeApproved:
		status = "is approved, but not applied yet"
	case fsm.ChangeScheduled:
		status = "is scheduled for " + problem.TimeText(c.NotBefore)
	case fsm.ChangeRequested:
		status = "awaits the changes that a reviewer requested"
	}
	return fmt.Sprintf("edits of %s are already in %s, which %s", warnings.JoinFirst(items, maxDivergingItems), subject, status)
}

func describeDivergingRequest(c *fsm.Change, items []string) string {
	subject, command := nameRequest(c)
	when := ""
	if c.Status == fsm.ChangeScheduled {
		when = " at " + problem.TimeText(c.NotBefore)
	}
	return fmt.Sprintf("open %s would make %s differ from the files%s; make the same edit in the files, or run: hoist %s cancel %s",
		subject, warnings.JoinFirst(items, maxDivergingItems), when, command, c.ID)
}
