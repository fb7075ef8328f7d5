package server

import (
	"encoding/json/v2"
	"fmt"
	"maps"
	"time"

	"github.com/stretchr/testify/require"
)

// This file has the steps of a story that edit the JSON config, and their checks. Windows change its field banner, guarded writes its
// timeout, and other edits its provider.

type configExpectations struct {
	provider             string // what users must get; empty if that is unknown
	isEditedBeforeWindow bool   // the provider was edited after the window was planned, and before it began
	windowEnd            time.Time

	guardedTimeout string    // the timeout before the guarded write
	guardEnd       time.Time // zero without a guard that must revert
	guardRule      storyRule
}

func (c *configExpectations) hasOpenWindow() bool { return time.Now().Before(c.windowEnd) }

// planConfigWindow plans the story's only window of the config.
func (s *story) planConfigWindow(string) {
	c := &s.config
	if !c.windowEnd.IsZero() {
		return
	}
	fields := maps.Clone(s.served.fields)
	fields["banner"] = "sale"
	value, err := json.Marshal(fields, json.Deterministic(true))
	require.NoError(s.t, err)
	start := s.pickStart()
	end := start.Add(3 * time.Minute)
	c.guardEnd = time.Time{}
	if s.write(s.ann, "flag", "schedule", "create", shopConfig, "--value", string(value), "--at", formatTime(start), "--until",
		formatTime(end)).isDone {
		c.windowEnd = end
		if s.random.IntN(3) > 0 {
			s.waitUntil(start)
		}
	}
}

// editConfig changes the provider, or removes the banner of an active window.
func (s *story) editConfig(string) {
	c, isOverridden := &s.config, s.served.fields["banner"] == "sale"
	field, value := "provider", fmt.Sprint("provider-", s.random.IntN(1000))
	if isOverridden && s.random.IntN(2) == 0 {
		field, value = "banner", pickOne(s.random, "none", "fixed")
	}
	c.guardRule = guardRevertsOwnField
	result := s.write(s.bob, "flag", "set", shopConfig, "--field", fmt.Sprintf("%s=%q", field, value), "--comment", "incident")
	switch {
	case isOverridden && s.isProtected: // a request is not an operator's hotfix
		c.provider = ""
	case !result.isDone || s.served.fields[field] != value:
		s.breakRule(configEditWorks, "the %s is %s instead of %s", field, s.served.fields[field], value)
	case field == "provider":
		c.provider, c.isEditedBeforeWindow = value, c.hasOpenWindow() && !isOverridden
	}
}

func (s *story) editConfigWithGuard(string) {
	c := &s.config
	if !c.windowEnd.IsZero() || c.guardedTimeout != "" {
		return
	}
	before := s.served.fields["timeout"]
	if s.writeWithGuard("flag", "set", shopConfig, "--field", `timeout="short"`).isDone {
		c.guardedTimeout, c.guardEnd, c.guardRule = before, time.Now().Add(guardDuration), guardReverts
	}
}

func (s *story) checkConfig() {
	c, fields := &s.config, s.served.fields
	if c.provider != "" && fields["provider"] != c.provider {
		rule := configEditWorks
		if c.isEditedBeforeWindow {
			rule = windowKeepsOtherFields
		}
		s.breakRule(rule, "the provider is %s instead of %s", fields["provider"], c.provider)
	}
	if fields["banner"] == "sale" && !c.windowEnd.IsZero() && !c.hasOpenWindow() && !s.isFrozen() {
		s.breakRule(endsRun, "the banner outlasts its window")
	}
}
