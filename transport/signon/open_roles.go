package signon

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// anyDomain in email_domains states that every account of the issuer may sign in and get a role.
const anyDomain = "*"

// dropOpenRoles removes the roles that every account of the issuer would get, unless email_domains states that this is intended. An
// issuer's accounts can include customers, guests and the public.
func (c *Config) dropOpenRoles() {
	if slices.Equal(c.EmailDomains, []string{anyDomain}) {
		c.EmailDomains = nil
		return
	}
	if len(c.EmailDomains) > 0 {
		return
	}
	for _, role := range model.Roles() { // ascending, so that the highest role is reported
		if slices.ContainsFunc(c.Roles, func(r RoleOf) bool { return r.Group == allUsersGroup && r.Role == role }) {
			c.ignoredRoles = fmt.Sprintf("the role %s is for every account of %s, including any customer or guest account", role, c.Issuer)
		}
	}
	c.Roles = slices.DeleteFunc(c.Roles, func(r RoleOf) bool { return r.Group == allUsersGroup })
}

// IgnoredRoles describes the roles of the file that were removed because every account would get them, or returns "". c may be nil.
func (c *Config) IgnoredRoles() string {
	if c == nil {
		return ""
	}
	return c.ignoredRoles
}
