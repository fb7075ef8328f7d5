package signon

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func identifyFromClaims(t *testing.T, settings, payload string) (*Config, *User, error) {
	t.Helper()
	c, err := readConfig(t, baseConfigYAML+settings)
	require.NoError(t, err)
	idToken := claims{"email": "ann@example.com"}
	require.NoError(t, json.Unmarshal([]byte(payload), &idToken))
	user, err := c.identify(claimSets{idToken})
	return c, user, err
}

func TestIdentify_EmailVerification(t *testing.T) {
	payloads := []string{
		`{}`, `{"email_verified":true}`, `{"email_verified":"true"}`, `{"email_verified":"True"}`, `{"xms_edov":"1"}`,
	}
	for _, payload := range payloads {
		_, _, err := identifyFromClaims(t, "", payload)
		require.NoError(t, err, payload)
	}
	rejectedPayloads := []string{
		`{"email_verified":false}`, `{"email_verified":"false"}`, `{"email_verified":0}`, `{"email_verified":null}`,
		`{"email_verified":""}`, `{"email_verified":[true]}`, `{"xms_edov":false}`, `{"email_verified":true,"xms_edov":"0"}`,
	}
	for _, payload := range rejectedPayloads {
		_, _, err := identifyFromClaims(t, "", payload)
		require.ErrorContains(t, err, "trust_unverified_email", payload)
		_, _, err = identifyFromClaims(t, "trust_unverified_email: true", payload)
		require.NoError(t, err, payload)
	}
}

func TestIdentify_EmailDomains(t *testing.T) {
	const settings = "email_domains: [work.example]\nuser_claim: sub"
	for payload, want := range map[string]string{
		`{"sub":"1","email":"ann@Work.Example","email_verified":true}`:              "",
		`{"sub":"1","email":"ann@work.example"}`:                                    "needs a verified address",
		`{"sub":"1","email":"ann@work.example","email_verified":"false"}`:           "has not verified",
		`{"sub":"1","email":"ann@homework.example","email_verified":true}`:          "not in email_domains",
		`{"sub":"1","email":"ann@work.example@home.example","email_verified":true}`: "not in email_domains",
		`{"sub":"1","email":"ann@wor\u212a.example","email_verified":true}`:         "not in email_domains",
		`{"sub":"1","email":null,"email_verified":true}`:                            "not in email_domains",
	} {
		if _, _, err := identifyFromClaims(t, settings, payload); want == "" {
			require.NoError(t, err, payload)
		} else {
			require.ErrorContains(t, err, want, payload)
		}
	}
	google := &Config{Issuer: googleIssuer, EmailDomains: []string{"work.example"}}
	require.ErrorContains(t, google.checkDomain("ann@work.example", true, ""), "does not belong to a Google Workspace")
	require.Error(t, google.checkDomain("ann@work.example", true, "other.example"))
	require.NoError(t, google.checkDomain("ann@work.example", true, "work.example"))
	_, err := readConfig(t, baseConfigYAML+"email_domains: ['@work.example']")
	require.ErrorContains(t, err, "invalid domain")
}

func TestIdentify_Groups(t *testing.T) {
	for claim, payload := range map[string]string{
		"realm_access.roles":         `{"realm_access":{"roles":["ops"]}}`,
		"https://example.com/groups": `{"https://example.com/groups":["ops"]}`,
	} {
		_, user, err := identifyFromClaims(t, "groups_claim: "+claim, payload)
		require.NoError(t, err)
		require.Equal(t, []string{"ops"}, user.Groups, claim)
	}
	for payload, want := range map[string]string{
		`{"_claim_names":{"groups":"src1"}}`: "groups overage",
		`{"hasgroups":true}`:                 "groups overage",
		`{"groups":{"ops":true}}`:            "not a string or a list of strings",
		`{"groups":[{"name":"ops"}]}`:        "not a string or a list of strings",
		`{"group":["ops"]}`:                  "sent no claim groups",
	} {
		c, user, err := identifyFromClaims(t, "", payload)
		require.NoError(t, err)
		c.Roles = c.Roles[1:] // without the role for all users
		_, _, err = c.Access(user, []string{"production"})
		require.ErrorContains(t, err, want, payload)
	}
}

func TestAccess_RoleOfOneUser(t *testing.T) {
	c, err := readConfig(t, baseConfigYAML+"  - {user: Ann@example.com, role: admin}")
	require.NoError(t, err)
	for user, want := range map[string]model.Role{"ann@example.com": model.RoleAdmin, "bob@example.com": model.RoleViewer} {
		grant, _, err := c.Access(&User{User: user, Groups: []string{""}}, nil)
		require.NoError(t, err)
		require.Equal(t, want, grant.Role, user)
		require.Empty(t, grant.Groups)
	}
	_, err = readConfig(t, baseConfigYAML+"  - {user: ann, group: ops, role: admin}")
	require.ErrorContains(t, err, "either group or user")
}

func TestAccess_ScopedRoleIsNotABaseRole(t *testing.T) {
	c, err := readConfig(t,
		baseConfigYAML+"  - {group: pay, role: admin, scope: ['owner:payments']}\n  - {group: other, role: editor, scope: ['key:a*']}")
	require.NoError(t, err)
	ann := &User{User: "ann", Groups: []string{"pay"}}
	grant, roles, err := c.Access(ann, []string{"dev"})
	require.NoError(t, err)
	require.Equal(t, model.RoleViewer, grant.Role)
	require.Empty(t, roles)
	require.Equal(t, []string{"pay"}, grant.Groups)
	require.Equal(t, []model.ScopedRole{{Role: model.RoleAdmin, Scope: model.Selector{"owner:payments"}}}, c.ScopedRoles(ann))

	errorByScope := map[string]string{
		"[]": "the scope is empty", "": "the scope is empty", "[payments]": "expected key:PATTERN or owner:NAME",
	}
	for scope, want := range errorByScope {
		_, err = readConfig(t, baseConfigYAML+"  - group: pay\n    role: admin\n    scope: "+scope)
		require.ErrorContains(t, err, want, scope)
	}
}

func TestFinish_ReadsMissingClaimsFromUserInfo(t *testing.T) {
	signIn := func(idToken, userInfo map[string]any) (*User, error) {
		c := startIssuerWithUserInfo(t, ownURLAsIssuerName, respondAsAnnWithClaims(t, idToken), userInfo)
		c.Roles = []RoleOf{{Group: "ops", Role: model.RoleOperator}}
		return finishSignIn(t, c, "state=s&code=c")
	}
	noEmail := map[string]any{"email": nil}
	user, err := signIn(noEmail, map[string]any{"sub": "1", "email": "bob@example.com", "groups": []string{"ops"}})
	require.NoError(t, err)
	require.Equal(t, []any{"bob@example.com", []string{"ops"}}, []any{user.User, user.Groups})

	user, err = signIn(nil, map[string]any{"sub": "1", "email": "other@example.com", "groups": []string{"ops"}})
	require.NoError(t, err)
	require.Equal(t, []any{"ann@example.com", []string{"ops"}}, []any{user.User, user.Groups}, "the ID token takes precedence")

	_, err = signIn(noEmail, map[string]any{"sub": "2", "email": "bob@example.com"})
	require.ErrorContains(t, err, "another subject")
	_, err = signIn(noEmail, map[string]any{"sub": "1", "email": "bob@example.com", "email_verified": "false"})
	require.ErrorContains(t, err, "has not verified")

	user, err = signIn(map[string]any{"email_verified": true}, nil)
	require.NoError(t, err, "a failing UserInfo endpoint costs only the groups")
	require.Contains(t, user.groupsProblem, "UserInfo failed")
}

func TestFinish_ChecksEmailVerificationAtUserInfo(t *testing.T) {
	type object = map[string]any
	unverified := object{"sub": "1", "email": "ann@example.com", "email_verified": false}
	for name, test := range map[string]struct {
		configure         func(*Config)
		idToken, userInfo object // a nil userInfo fails
		supported         []string
		want              string
	}{
		"verified":             {userInfo: object{"sub": "1", "email": "ann@example.com", "email_verified": true}},
		"unverified":           {userInfo: unverified, want: "has not verified"},
		"address in uppercase": {idToken: object{"email": "Ann@example.com"}, userInfo: unverified, want: "has not verified"},
		"groups in the ID token": {configure: func(c *Config) { c.Roles = []RoleOf{{Group: "ops"}} }, idToken: object{"groups": "ops"},
			userInfo: unverified, want: "has not verified"},
		"email_domains": {configure: func(c *Config) { c.UserClaim, c.EmailDomains = "sub", []string{"example.com"} },
			userInfo: unverified, want: "has not verified"},
		"changed address": {
			userInfo: object{"sub": "1", "email": "bob@example.com", "email_verified": true}, want: "another address",
		},
		"another subject":            {userInfo: object{"sub": "2", "email_verified": true}, want: "another subject"},
		"issuer without the claim":   {userInfo: object{"sub": "1", "email": "ann@example.com"}},
		"trust_unverified_email":     {configure: func(c *Config) { c.TrustUnverifiedEmail = true }, userInfo: unverified},
		"address is not the name":    {configure: func(c *Config) { c.UserClaim = "sub" }, userInfo: unverified},
		"outage":                     {want: "UserInfo endpoint failed"},
		"outage, claim is supported": {supported: []string{"email", "email_verified"}, want: "UserInfo endpoint failed"},
		"outage, claim is unknown":   {supported: []string{"email"}},
		"outage, address is trusted": {configure: func(c *Config) { c.TrustUnverifiedEmail = true }},
		"outage, xms_edov":           {idToken: object{"xms_edov": true}},
	} {
		t.Run(name, func(t *testing.T) {
			c := startIssuerWithUserInfo(t, ownURLAsIssuerName, respondAsAnnWithClaims(t, test.idToken), test.userInfo, test.supported...)
			if test.configure != nil {
				test.configure(c)
			}
			if _, err := finishSignIn(t, c, "state=s&code=c"); test.want == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, test.want)
			}
		})
	}
}

func TestAccess_KeepsGroupNamesOfTheIssuer(t *testing.T) {
	for _, group := range []string{"Release Managers", "/engineering/release", "acme:release", "CN=Release,OU=Groups"} {
		c, err := readConfig(t, baseConfigYAML+"  - {group: '"+group+"', role: approver}")
		require.NoError(t, err)
		grant, _, err := c.Access(&User{User: "ann", Groups: []string{group, "without a role"}}, nil)
		require.NoError(t, err)
		require.Equal(t, []string{group}, grant.Groups)
		require.Empty(t, grant.Check())
	}
}

func TestConfig_RejectsUserOutsideEmailDomains(t *testing.T) {
	for user, valid := range map[string]bool{"Lead@Example.com": true, "lead@other.example": false, "lead": false} {
		c := &Config{
			Issuer: "https://id.example.com", URL: "https://flags.example.com", ClientID: "hoist",
			UserClaim: "email", GroupsClaim: "groups",
			Tenant: "default", EmailDomains: []string{"example.com"}, Roles: []RoleOf{{User: user, Role: "admin"}},
		}
		require.Equal(t, valid, c.check() == nil, user)
	}
}
