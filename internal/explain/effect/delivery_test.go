package effect

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const (
	ownedByPayments, ownedByBilling = `"owner":"payments",`, `"owner":"billing",`
	shopToken                       = "Token `shop` (scope `owner:payments`) "
	shopLosesFlag                   = shopToken + "no longer gets the flag."
)

// paymentsToken returns a server token with the scope owner:payments, after an optional edit.
func paymentsToken(name string, edit func(*fsm.CreateToken)) fsm.Command {
	c := createTokenCommand(name, model.TokenServer, "owner:payments").(fsm.CreateToken)
	if edit != nil {
		edit(&c)
	}
	return c
}

func TestDescribe_NamesTokensThatLoseFlag(t *testing.T) {
	inScope, outOfScope := putEnabled("f", ownedByPayments, "on"), putEnabled("f", ownedByBilling, "on")
	moved := func(name, want string, tokens ...fsm.Command) effectCase {
		return newCase(name, want, append(append([]fsm.Command{inScope}, tokens...), outOfScope)...)
	}
	var groups []fsm.Command
	var sentences []string
	for _, name := range strings.Fields("a b c d e") {
		groups = append(groups, paymentsToken(name, func(c *fsm.CreateToken) { c.Scope = append(c.Scope, "owner:"+name) }))
		sentences = append(sentences, "Token `"+name+"` (scope `owner:"+name+"` or `owner:payments`) no longer gets the flag.")
	}
	checkSentences(
		t,
		moved("a server token", shopLosesFlag, paymentsToken("shop", nil)),
		moved("another environment", "", fsm.CreateEnvironment{Tenant: dev.Tenant, Environment: "lab"},
			paymentsToken("shop", func(c *fsm.CreateToken) { c.Environments = []string{"lab"} })),
		moved("another tenant", "", fsm.CreateTenant{Tenant: "other"},
			paymentsToken("shop", func(c *fsm.CreateToken) { c.Tenant = "other" })),
		moved("no scope", "", paymentsToken("shop", func(c *fsm.CreateToken) { c.Scope = nil })),
		moved("an admin token", "",
			paymentsToken("shop", func(c *fsm.CreateToken) { c.Kind, c.Role = model.TokenAdmin, model.RoleEditor })),
		moved("revoked", "", paymentsToken("shop", nil), fsm.RevokeToken{Tenant: dev.Tenant, ID: "shop00000000"}),
		moved("no name", "Token `shop00000000` (scope `owner:payments`) no longer gets the flag.",
			paymentsToken("shop", func(c *fsm.CreateToken) { c.Name = "" })),
		moved("the same scope", "Tokens `cart` and `shop` (scope `owner:payments`) no longer get the flag.",
			paymentsToken("shop", nil), paymentsToken("cart", nil)),
		moved("five scopes", strings.Join(sentences, " "), groups...),
	)
}

func TestDescribe_NamesDependenciesThatTokensGainOrLose(t *testing.T) {
	shop, api := paymentsToken("shop", nil), putAPI("on")
	archivedAPI := putEnabled("api", `"archived":true,`, "on")
	alone, dependent := putEnabled("f", ownedByPayments, "on"), putEnabled("f", ownedByPayments+requiresField("api", "on"), "on")
	checkSentences(
		t,
		newCase("the flag and its prerequisite", shopToken+"no longer gets the flag and flag `api`.",
			shop, api, dependent, putEnabled("f", ownedByBilling+requiresField("api", "on"), "on")),
		newCase("a flag behind a segment", shopToken+"now gets flag `api`.",
			shop, api, putBeta("", servesJSON("api", "on")), alone, putEnabled("f", ownedByPayments, "on", ruleJSON("r", "on", inBeta))),
		newCase("a segment alone", "", shop, putBeta("", isPro), alone,
			putEnabled("f", ownedByPayments, "on", ruleJSON("r", "on", inBeta))),
		newCase("a flag outside the scope loses its prerequisite to one inside", "", shop, api,
			putEnabled("f", requiresField("api", "on"), "on"), putEnabled("g", ownedByPayments, "on"),
			batchOf(putF("on"), putEnabled("g", ownedByPayments+requiresField("api", "on"), "on"))),
		newCase(
			"the flag is archived",
			"Everyone gets the caller's default instead of `on`. "+
				"Token `shop` (scope `owner:payments`) no longer gets flag `api`.",
			shop,
			api,
			dependent,
			putEnabled("f", `"archived":true,`+ownedByPayments+requiresField("api", "on"), "on"),
		),
		newCase("the flag is created", "New flag: everyone gets `on`. "+shopToken+"now gets flag `api`.", shop, api, dependent),
		newCase("another flag in the scope had the prerequisite",
			"", shop, api, alone, putEnabled("g", ownedByPayments+requiresField("api", "on"), "on"),
			batchOf(dependent, putEnabled("g", ownedByPayments, "on"))),
		// The sentence of the prerequisite covers these four.
		newCase("the prerequisite is created", "", shop, alone, batchOf(api, dependent)),
		newCase("the prerequisite is deleted", "", shop, api, dependent, batchOf(alone, fsm.DeleteFlag{Scope: dev, Key: "api"})),
		newCase("the prerequisite is unarchived", "", shop, archivedAPI, alone, batchOf(api, dependent)),
		newCase("the prerequisite is archived", "", shop, api, dependent, batchOf(alone, archivedAPI)),
		newCase("the flag is hidden from clients",
			"Client tokens no longer get the flag.", putEnabled("f", `"clientVisible":true,`, "on"), putF("on")),
	)
}

func TestDescribe_NamesTokensThatWereValidAtTheWrite(t *testing.T) {
	n := newNode(t)
	n.mustApply(paymentsToken("shop", func(c *fsm.CreateToken) { c.For = model.Duration(time.Hour.Milliseconds()) }))
	write := n.applyAll(putEnabled("f", ownedByPayments, "on"), putEnabled("f", ownedByBilling, "on"))
	summary := func(options Options) string { return Describe(n.store.State(), write.WriteEffect, options).Summary }
	expiry := today.Add(time.Hour)
	assert.Equal(t, shopLosesFlag, summary(Options{Now: expiry.Add(-time.Millisecond)}))
	assert.Equal(t, None, summary(Options{Now: expiry}))
	assert.Equal(t, partialRows, summary(Options{Now: today, Deadline: time.Unix(1, 0)}))

	n.now = today.Add(time.Minute)
	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: "shop00000000"}, paymentsToken("later", nil))
	assert.Equal(t, shopLosesFlag, summary(Options{Now: expiry, WrittenAt: today.UnixMilli()}))
}

func TestDescribe_NamesTriggersThatLoseFlag(t *testing.T) {
	moved := putEnabled("f", ownedByBilling, "on")
	for name, c := range map[string]struct {
		triggers map[string]string // their flags, by name
		write    fsm.Command
		want     string
	}{
		"one trigger": {map[string]string{"alarm": "f"}, moved, "Trigger `alarm` (scope `owner:payments`) no longer acts on the flag."},
		"two triggers": {map[string]string{"alarm": "f", "pager": "f"}, moved,
			"Triggers `alarm` and `pager` (scope `owner:payments`) no longer act on the flag."},
		"a trigger of another flag": {map[string]string{"alarm": "g"}, moved, None},
		"a new prerequisite": {map[string]string{"alarm": "f"}, putEnabled("f", ownedByPayments+requiresField("api", "on"), "on"),
			None},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(putAPI("on"), putEnabled("f", ownedByPayments, "on"), putEnabled("g", ownedByPayments, "on"),
				paymentsToken("lead", func(c *fsm.CreateToken) { c.Kind, c.Role, c.Environments = model.TokenAdmin, model.RoleAdmin, nil }))
			lead, _ := n.store.State().Token("lead00000000")
			for name, flag := range c.triggers { // a trigger inherits the scope of its creator
				require.NoError(t, n.applyAs(lead.Actor("", ""), paymentsToken(name, func(c *fsm.CreateToken) {
					c.Kind, c.Action, c.Flags, c.Scope = model.TokenTrigger, model.TriggerKill, []string{flag}, nil
				})))
			}
			assert.Equal(t, c.want, n.applyAndDescribe(c.write).Summary)
		})
	}
}

func TestDescribe_MentionsTokensAfterDeadlineOnlyIfTheyCanBeAffected(t *testing.T) {
	dependent := func(owner, fallback string) fsm.Command {
		return putEnabled("f", owner+requiresField("api", "on"), fallback)
	}
	for _, c := range []effectCase{
		newCase("no token has a scope", turnsOn, paymentsToken("shop", func(c *fsm.CreateToken) { c.Scope = nil }),
			dependent(ownedByBilling, "on")),
		newCase("the owner and the prerequisites stay", turnsOn, paymentsToken("shop", nil), dependent(ownedByPayments, "on")),
	} {
		n := newNode(t)
		n.mustApply(putAPI("on"), dependent(ownedByPayments, "off"))
		write := n.applyAll(c.commands...).WriteEffect
		assert.Equal(t, c.want, Describe(n.store.State(), write, Options{Now: today, Deadline: time.Unix(1, 0)}).Summary, c.name)
	}
}

func TestDescribe_ListsFlagThatOnlyTokensLose(t *testing.T) {
	n := newNode(t)
	n.mustApply(paymentsToken("shop", nil), putEnabled("a", ownedByPayments, "on"), putEnabled("z", "", "on"))
	e := n.applyAndDescribe(batchOf(putEnabled("a", ownedByBilling, "on"), putEnabled("z", `"clientVisible":true,`, "on")))
	assert.Equal(t, "Flag `a`: "+shopLosesFlag+"\nFlag `z`: Client tokens now get the flag.", e.Summary)
	assert.Equal(t, []string{"billing", "payments"}, e.Flags[0].Owners, "they decide who may see the flag")
}

func TestDescribe_TokenKeepsFlagThroughScheduledDependent(t *testing.T) {
	n := newNode(t)
	requiresF := ownedByPayments + requiresField("f", "on")
	n.mustApply(paymentsToken("shop", nil), putAPI("on"), putEnabled("f", ownedByPayments+requiresField("api", "on"), "on"),
		putEnabled("g", requiresF, "on"), putEnabled("h", ownedByPayments, "on"))
	_, err := n.scheduleRequest(march, putEnabled("api", `"description":"text",`, "on"), putEnabled("g", ownedByPayments, "on"),
		putEnabled("h", requiresF, "on"))
	require.NoError(t, err)
	assert.Empty(t, sentenceOf(n.applyAndDescribe(putEnabled("f", ownedByBilling+requiresField("api", "on"), "on")), "f"))
}
