package signon

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRead_IgnoresRoleOfEveryAccount(t *testing.T) {
	const head = "issuer: https://id.example.com\nclient_id: hoist\nurl: https://flags.example.com\n"
	for settings, role := range map[string]string{
		`roles: [{group: "*", role: viewer}, {group: staff, role: admin}]`:                     "viewer",
		`roles: [{group: "*", role: viewer}, {group: "*", role: editor, environments: [dev]}]`: "editor",
		`roles: [{group: "*", role: operator, scope: ["owner:search"]}]`:                       "operator",
		"roles: [{group: '*', role: editor}]\nemail_domains: []":                               "editor",
		"roles: [{group: '*', role: editor}]\nemail_domains: [example.com]":                    "",
		"roles: [{group: '*', role: editor}]\nemail_domains: ['*']":                            "",
		`roles: [{group: staff, role: viewer}, {user: ann@example.com, role: admin}]`:          "",
	} {
		c, err := readConfig(t, head+settings)
		require.NoError(t, err, settings)
		if role == "" {
			require.Empty(t, c.IgnoredRoles(), settings)
			require.NotEmpty(t, c.Roles, settings)
		} else {
			require.Contains(t, c.IgnoredRoles(), "the role "+role+" is for every account of https://id.example.com", settings)
			for _, kept := range c.Roles {
				require.NotEqual(t, "*", kept.Group, settings)
			}
		}
	}
	require.Empty(t, (*Config)(nil).IgnoredRoles())
}
