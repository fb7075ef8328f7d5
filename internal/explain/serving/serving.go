// Package serving sums up in one phrase what a flag serves now, such as "2 rules, 50 %". Lists show the phrase for thousands of flags, so
// it is read from the definition and its overrides, and no evaluation is run. Only a launch date comes from the flag's timeline.
package serving

import (
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
)

// Summary is what a flag serves now.
type Summary struct {
	Phrase string
	From   time.Time // the launch that Phrase names; zero if it names none
}

// Summarizer sums up the flags of one environment, and caches what they share. It is not safe for concurrent use.
type Summarizer struct {
	state *fsm.State
	env   *fsm.Environment
	now   time.Time

	prerequisites map[string]*audience       // by flag key; nil for a flag that is not enabled
	launchTime    func(key string) time.Time // nil until needed
	rollbacks     map[string]uint64          // the revision at which the last rollout of a flag was rolled back; nil until needed
	reverts       map[uint64]bool            // the revisions at which guards reverted a write; set with rollbacks
}

// NewSummarizer returns a Summarizer for an environment of state. Timelines begin at now.
func NewSummarizer(state *fsm.State, env *fsm.Environment, now time.Time) *Summarizer {
	return &Summarizer{state: state, env: env, now: now, prerequisites: map[string]*audience{}}
}

// Summarize returns the summary of a flag whose definition was last written at a revision.
func (s *Summarizer) Summarize(definition *evaluator.Flag, revision uint64, overrides []model.Override) Summary {
	f := model.Effective(definition, overrides)
	switch {
	case f.Archived:
		return Summary{Phrase: "Archived"}
	case model.Killed(overrides):
		return Summary{Phrase: "Killed"}
	case f.Kind == evaluator.KindConfig:
		return Summary{Phrase: valueText(f.Value)}
	}
	a := s.audienceOf(f)
	if definition.Kind == evaluator.KindConfig { // during a rollout
		return Summary{Phrase: a.configPhrase(f)}
	}
	if a.isEmpty() {
		if s.launchTime == nil {
			s.launchTime = effect.SearchTimelines(s.state, s.env, s.now, isLaunched)
		}
		if at := s.launchTime(f.Key); !at.IsZero() {
			return Summary{Phrase: LaunchPhrase(at, s.now), From: at}
		}
	}
	switch {
	case len(overrides) > 0 || !s.isRolledBack(f.Key, revision):
		return Summary{Phrase: a.phrase(f)}
	case a.isEmpty():
		return Summary{Phrase: "Rolled back"}
	}
	return Summary{Phrase: a.phrase(f) + " (after a rollback)"}
}

// isLaunched reports whether some user gets a feature from a flag.
func isLaunched(env *fsm.Environment, key string) bool {
	record, ok := env.Flag(key)
	if !ok || model.Killed(env.Overrides(key)) {
		return false
	}
	f, s := model.Effective(record.Flag(), env.Overrides(key)), Summarizer{env: env, prerequisites: map[string]*audience{}}
	return !f.Archived && f.Kind != evaluator.KindConfig && !s.audienceOf(f).isEmpty()
}

// isRolledBack reports whether the last change of a flag was the automatic rollback of a rollout, or a guard's revert.
func (s *Summarizer) isRolledBack(key string, revision uint64) bool {
	if s.rollbacks == nil {
		s.rollbacks, s.reverts = map[string]uint64{}, map[uint64]bool{}
		latest := map[string]uint64{}
		for _, r := range s.env.Rollouts() {
			if r.Revision > latest[r.Flag] {
				latest[r.Flag], s.rollbacks[r.Flag] = r.Revision, 0
				if r.Phase == model.PhaseRolledBack {
					s.rollbacks[r.Flag] = r.Revision
				}
			}
		}
		for _, g := range s.env.Guards() {
			if g.Status == model.GuardReverted {
				s.reverts[g.EndRevision] = true
			}
		}
	}
	return s.rollbacks[key] > revision || s.reverts[revision]
}

// LaunchPhrase names the day of a launch in the time zone of at. It has the year unless the day lies in the next eleven months.
func LaunchPhrase(at, now time.Time) string {
	if at.After(now.AddDate(0, 11, 0)) {
		return at.Format("From 2 January 2006")
	}
	return at.Format("From 2 January")
}

// audienceOf returns the users who get a feature from a flag whose overrides are applied.
func (s *Summarizer) audienceOf(f *evaluator.Flag) *audience {
	if !f.Enabled {
		return uniformAudience(f, f.Off)
	}
	a := targetedAudience(f)
	for _, p := range f.Prerequisites {
		switch required := s.prerequisite(p.Flag); {
		case required == nil || !slices.ContainsFunc(p.Variants, func(v string) bool { return slices.Contains(required.served, v) }):
			a = uniformAudience(f, f.Off)
			a.unmet = p.Flag
			return a
		case slices.ContainsFunc(required.served, func(v string) bool { return !slices.Contains(p.Variants, v) }):
			a.requires = append(a.requires, p.Flag)
			a.serve(f.Off)
		}
	}
	return a
}

// prerequisite returns the audience of a flag, or nil if no user can meet a prerequisite on it.
func (s *Summarizer) prerequisite(key string) *audience {
	a, known := s.prerequisites[key]
	if known {
		return a
	}
	s.prerequisites[key] = nil // ends a cycle
	if record, ok := s.env.Flag(key); ok && !model.Killed(s.env.Overrides(key)) {
		if f := model.Effective(record.Flag(), s.env.Overrides(key)); f.Enabled && !f.Archived {
			s.prerequisites[key] = s.audienceOf(f)
		}
	}
	return s.prerequisites[key]
}

// valueText returns the beginning of a value as JSON, except that a plain string has no quotes.
func valueText(v *evaluator.Value) string {
	if v == nil {
		return "default in code"
	}
	text := string(v.AppendJSON(nil))
	if plain := v.AsString(); v.Kind() == evaluator.KindString && strings.TrimSpace(plain) != "" && `"`+plain+`"` == text {
		text = plain
	}
	return shorten(text)
}
