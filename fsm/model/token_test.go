package model_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestGrantCheck_NamesInvalidField(t *testing.T) {
	assertProblems(t, `{"kind":"adm","role":"editor","owner":"ann"}`, (*model.Grant).Check, map[string]string{
		`"owner":""`:    "/owner",
		`"kind":"root"`: "/kind",
		`"role":""`:     "/role",
		`"actAs":true`:  valid,
		`"rate":10`:     "/rate",
		`"environments":` + jsonList(64, `"e%d"`):  valid,
		`"environments":` + jsonList(65, `"e%d"`):  "/environments",
		`"environments":["a b"]`:                   "/environments/0",
		`"everywhere":true`:                        valid,
		`"everywhere":true,"environments":["dev"]`: "/everywhere",
		`"scope":["key:pay.*"]`:                    valid,
		`"scope":["key:pay.*"],"everywhere":true`:  "/scope",
		`"groups":` + jsonList(256, `"Team %d"`):   valid,
		`"groups":` + jsonList(257, `"Team %d"`):   "/groups",
		`"groups":[" "]`:                           "/groups/0",
		`"origins":["https://shop.example.com"]`:   "/origins",
	})
	assertProblems(t, `{"kind":"edg","owner":"ann"}`, (*model.Grant).Check, map[string]string{
		`"role":"viewer"`:       "/role",
		`"actAs":true`:          "/actAs",
		`"groups":["sre"]`:      "/groups",
		`"everywhere":true`:     "/everywhere",
		`"scope":["key:pay.*"]`: "/scope",
	})
	assertProblems(t, `{"kind":"cli","owner":"ann","environments":["dev"]}`, (*model.Grant).Check, map[string]string{
		`"environments":[]`:                                 "/environments",
		`"environments":["dev","staging"]`:                  "/environments",
		`"rate":10,"scope":["key:pay.*"]`:                   valid,
		`"origins":["https://shop.example.com:8443"]`:       valid,
		`"origins":["http://localhost:*"]`:                  valid,
		`"origins":["http://shop.example.com:*"]`:           "/origins/0",
		`"origins":["https://*.example.com"]`:               "/origins/0",
		`"origins":["https://shop.example.com/"]`:           "/origins/0",
		`"origins":["https://Shop.example.com"]`:            "/origins/0",
		`"origins":["ftp://example.com"]`:                   "/origins/0",
		`"origins":["https://"]`:                            "/origins/0",
		`"origins":` + jsonList(32, `"https://host%d.com"`): valid,
		`"origins":` + jsonList(33, `"https://host%d.com"`): "/origins",
	})
}

func TestRole_IncludesLowerRoles(t *testing.T) {
	ascending := []model.Role{"viewer", "editor", "approver", "operator", "admin"}
	for i, role := range ascending {
		for j, other := range ascending {
			assert.Equal(t, i >= j, role.Includes(other), "%s, %s", role, other)
		}
		assert.False(t, role.Includes(""))
		assert.False(t, model.Role("root").Includes(role))
	}
}

func TestSameApprover_SeesThroughTokensAndSpellings(t *testing.T) {
	for name, c := range map[string]struct {
		a, b model.Actor
		want bool
	}{
		"two users":            {user("ann"), user("bob"), false},
		"two tokens":           {model.Actor{ID: "ann", Token: "1"}, model.Actor{ID: "ann", Token: "2"}, true},
		"case and white space": {user("ann lee"), user(" AnnLee"), true},
		"invisible character":  {user("ann"), user("a\u200bnn"), true},
		"only invisible":       {user("\u200b"), user("\u00a0"), true},
		"own gateway":          {user("ann"), model.Actor{ID: "bob", Owner: "Ann"}, true},
		"shared gateway":       {model.Actor{ID: "ann", Owner: "portal"}, model.Actor{ID: "bob", Owner: "portal"}, false},
		"anonymous":            {model.Actor{Kind: model.ActorAnonymous}, model.Actor{Kind: model.ActorAnonymous}, true},
		"anonymous and user":   {model.Actor{Kind: model.ActorAnonymous}, user("ann"), false},
	} {
		assert.Equal(t, c.want, model.SameApproverIn(newestVersion, c.a, c.b), name)
		assert.Equal(t, c.want, model.SameApproverIn(newestVersion, c.b, c.a), name)
	}
	assert.False(t, model.SameApproverIn(1, user("ann"), user("Ann")), "version 1 compares names exactly")
}

func TestGrantCheck_OriginNeedsSchemeAndHostOfLimitedLength(t *testing.T) {
	origin := func(length int) string { return `"origins":["https://` + strings.Repeat("a", length) + `"]` }
	assertProblems(t, `{"kind":"cli","owner":"ann","environments":["dev"]}`, (*model.Grant).Check, map[string]string{
		`"origins":["shop.example.com"]`: "/origins/0",
		origin(256):                      valid,
		origin(257):                      "/origins/0",
	})
}

func TestTokenKind_Article(t *testing.T) {
	for kind, want := range map[model.TokenKind]string{
		"adm": "an admin", "srv": "a server", "cli": "a client",
		"edg": "an edge", "brk": "a break-glass", "trg": "a trigger", "xyz": "a xyz",
	} {
		assert.Equal(t, want, kind.Article())
	}
}

func TestCheckSecretOf_NeedsAlphanumericIDAndSHA256(t *testing.T) {
	digest := strings.Repeat("ab", 32)
	assert.Empty(t, model.CheckSecretOf("09azAZ09azAZ", digest))
	assert.ErrorContains(t, model.CheckSecretOf("09azAZ09azAZ", digest[2:]), "/digest")
	for _, end := range []string{"", "Z0", "_", "/", ":", "@", "{"} {
		id := "09azAZ09azA" + end
		assert.ErrorContains(t, model.CheckSecretOf(id, digest), "expected twelve letters and digits", id)
	}
}
