package tokenexpiry

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const day = 24 * time.Hour

func TestRenewalTime_IsAMonthOrAQuarterOfTheLifetimeAhead(t *testing.T) {
	for life, ahead := range map[time.Duration]time.Duration{365 * day: 30 * day, 4 * day: day} {
		token := &fsm.Token{CreatedAt: 1000, Expires: 1000 + life.Milliseconds()}
		assert.Equal(t, ahead.Milliseconds(), token.Expires-RenewalTime(token))
	}
}

func TestReplaces_RequiresSameJobAndLaterExpiry(t *testing.T) {
	for name, c := range map[string]struct {
		kind model.TokenKind
		edit func(next *fsm.Token)
		want bool
	}{
		"the same":                      {model.TokenServer, func(*fsm.Token) {}, true},
		"no expiry":                     {model.TokenServer, func(next *fsm.Token) { next.Expires = 0 }, true},
		"no later expiry":               {model.TokenServer, func(next *fsm.Token) { next.Expires = 400 }, false},
		"older":                         {model.TokenServer, func(next *fsm.Token) { next.Created = 1 }, false},
		"another application":           {model.TokenServer, func(next *fsm.Token) { next.Name, next.CreatedAt = "other", 350 }, false},
		"another environment":           {model.TokenServer, func(next *fsm.Token) { next.Environments = []string{"qa"} }, false},
		"all environments":              {model.TokenEdge, func(next *fsm.Token) { next.Environments = nil }, true},
		"created by another admin":      {model.TokenEdge, func(next *fsm.Token) { next.Owner = "bob" }, true},
		"break-glass of another user":   {model.TokenBreakGlass, func(next *fsm.Token) { next.Owner = "bob" }, false},
		"the same operator":             {model.TokenAdmin, func(*fsm.Token) {}, true},
		"another operator":              {model.TokenAdmin, func(next *fsm.Token) { next.Owner = "bob" }, false},
		"another role":                  {model.TokenAdmin, func(next *fsm.Token) { next.Role = model.RoleViewer }, false},
		"fewer flags":                   {model.TokenTrigger, func(next *fsm.Token) { next.Flags = []string{"a"} }, false},
		"another action":                {model.TokenTrigger, func(next *fsm.Token) { next.Action = model.TriggerPause }, false},
		"another trigger":               {model.TokenTrigger, func(next *fsm.Token) { next.Name = "other" }, false},
		"a trigger made after warnings": {model.TokenTrigger, func(next *fsm.Token) { next.Name, next.CreatedAt = "other", 350 }, true},
	} {
		old := fsm.Token{Created: 2, Expires: 400, Grant: model.Grant{
			Kind: c.kind, Name: "pay", Owner: "ann", Environments: []string{"dev"}, Action: model.TriggerKill, Flags: []string{"a", "b"},
		}}
		next := old
		next.Created, next.Expires = 3, 800
		c.edit(&next)
		assert.Equal(t, c.want, replaces(&next, &old), name)
	}
}
