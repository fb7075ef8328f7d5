package server

import (
	"fmt"
	"maps"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// This file observes what the users of a story are served.

// The users are numbered in this order.
const (
	crowdSize     = 400 // users whom no rule matches
	customerCount = 12  // users who can join the segment, or be targeted
	proCount      = 40  // users whom the model's rule matches
	userCount     = crowdSize + customerCount + proCount
)

// levelStep is the distance between the percentages of a story. Half of it is five standard deviations of a split of the crowd.
const levelStep = 25

func customerKey(customer int) string { return fmt.Sprint("customer-", customer) }

var storyUsers = func() (users []*evaluator.Context) {
	for i := range crowdSize {
		users = append(users, evaluator.NewContext(fmt.Sprint("user-", i)))
	}
	for i := range customerCount {
		users = append(users, evaluator.NewContext(customerKey(i)))
	}
	plan := evaluator.Attribute{Name: "plan", Value: evaluator.String("pro")}
	for i := range proCount {
		users = append(users, evaluator.NewContext(fmt.Sprint("pro-", i), plan))
	}
	return users
}()

// servedFlag is the result of a flag for all users.
type servedFlag struct {
	hasFeature [userCount]bool
	ruleOf     [customerCount]string
	level      int // the percentage of the crowd with the feature, rounded to levelStep
	isKilled   bool
	isMasked   bool // a kill or a disable hides the percentage
}

// gainedSince counts the users who have the feature, and lacked it earlier.
func (f *servedFlag) gainedSince(earlier *servedFlag) (count int) {
	for user, has := range f.hasFeature {
		if has && !earlier.hasFeature[user] {
			count++
		}
	}
	return count
}

func (f *servedFlag) countUsers() int { return f.gainedSince(&servedFlag{}) }

// servedResults is one observation. It is never changed, so a step can keep it for a comparison.
type servedResults struct {
	snapshot *evaluator.Snapshot
	flags    map[string]*servedFlag
	fields   map[string]string // of the config
}

func featureOf(flag string) string {
	if flag == modelFlag {
		return "v3"
	}
	return "on"
}

func (s *story) baseOf(flag string) string {
	if flag == modelFlag {
		return s.modelBase
	}
	return "off"
}

// isBaseOff reports whether the users who lose the feature of a flag get its off variant.
func (s *story) isBaseOff(flag string) bool { return s.baseOf(flag) != "v2" }

func (s *story) level(flag string) int     { return s.served.flags[flag].level }
func (s *story) isMasked(flag string) bool { return s.served.flags[flag].isMasked }

// observe evaluates all flags for all users, and adds a changed result to the transcript.
func (s *story) observe() {
	env := s.environment()
	before := s.served
	s.served = servedResults{snapshot: env.Snapshot(), flags: map[string]*servedFlag{}, fields: map[string]string{}}
	var parts []string
	for _, flag := range switchedFlags {
		var f *servedFlag
		if env.Snapshot() == before.snapshot { // a kill of a disabled flag changes no result
			f = new(*before.flags[flag])
		} else {
			f = evaluateForAllUsers(env.Snapshot(), flag)
		}
		kill, _ := env.KillOf(flag)
		f.isKilled = kill != nil
		f.isMasked = f.isKilled || flag != saleFlag && env.Snapshot().Evaluate(flag, storyUsers[0]).Reason == evaluator.ReasonDisabled
		s.served.flags[flag] = f
		if earlier := before.flags[flag]; earlier == nil || *earlier != *f {
			parts = append(parts, fmt.Sprintf("%s %d%% (%d users)", flag, f.level, f.countUsers()))
			s.flags[flag].noteMask(earlier, f)
		}
	}
	for _, field := range env.Snapshot().Evaluate(shopConfig, storyUsers[0]).Value.Fields() {
		s.served.fields[field.Name] = field.Value.AsString()
	}
	if !maps.Equal(before.fields, s.served.fields) {
		parts = append(parts, fmt.Sprint("shop ", s.served.fields))
	}
	if len(parts) > 0 {
		s.addNote("=> %s", strings.Join(parts, ", "))
	}
}

func evaluateForAllUsers(snapshot *evaluator.Snapshot, flag string) *servedFlag {
	f, feature, inCrowd := &servedFlag{}, featureOf(flag), 0
	for user, context := range storyUsers {
		result := snapshot.Evaluate(flag, context)
		f.hasFeature[user] = result.Variant == feature
		switch {
		case user < crowdSize && f.hasFeature[user]:
			inCrowd++
		case user >= crowdSize && user < crowdSize+customerCount:
			f.ruleOf[user-crowdSize] = result.RuleID
		}
	}
	f.level = (100*inCrowd/crowdSize + levelStep/2) / levelStep * levelStep
	return f
}
