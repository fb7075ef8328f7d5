// Package signon implements single sign-on (SSO) with OpenID Connect, for the web UI and the CLI.
package signon

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
)

// Config is the content of oidc_file.
type Config struct {
	Issuer           string   `yaml:"issuer"`
	ClientID         string   `yaml:"client_id"`
	ClientSecretFile string   `yaml:"client_secret_file"` // empty if hoist is registered as a public client
	URL              string   `yaml:"url"`                // hoist's public URL, including any proxy path
	Name             string   `yaml:"name"`               // label of the sign-in button; empty: the issuer's host
	UserClaim        string   `yaml:"user_claim"`         // the claim that identifies a user; matches --owner of their tokens
	GroupsClaim      string   `yaml:"groups_claim"`
	Scopes           []string `yaml:"scopes"` // in addition to openid, profile and email
	Tenant           string   `yaml:"tenant"`
	Roles            []RoleOf `yaml:"roles"`

	EmailDomains []string `yaml:"email_domains"` // only verified addresses of these domains may sign in; empty or *: any
	// for issuers whose administrators set addresses without marking them verified
	TrustUnverifiedEmail bool `yaml:"trust_unverified_email"`

	secret       string
	ignoredRoles string
}

// RoleOf assigns a role to the members of a group, or to one user.
type RoleOf struct {
	Group        string     `yaml:"group"` // *: all users who sign in
	User         string     `yaml:"user"`  // value of the user claim
	Role         model.Role `yaml:"role"`
	Environments []string   `yaml:"environments"` // empty: all environments of the tenant

	Scope model.Selector `yaml:"scope"` // the flags and segments for which the role applies; nil: all
}

func (r RoleOf) scoped() model.ScopedRole {
	return model.ScopedRole{Role: r.Role, Environments: r.Environments, Scope: r.Scope}
}

// allUsersGroup is the wildcard group that contains every user.
const allUsersGroup = "*"

// Read loads and validates oidc_file and its client secret.
func Read(path string) (*Config, error) { return ReadWithURL(path, "") }

// ReadWithURL is Read for a server with the setting public_url. The file may then omit its url, and must not have a different one.
func ReadWithURL(path, publicURL string) (*Config, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	c := &Config{UserClaim: "email", GroupsClaim: "groups", Tenant: fsm.DefaultTenant}
	if err := manifest.Decode(data, c); err != nil {
		return nil, err
	}
	c.URL = cmp.Or(c.URL, publicURL)
	if publicURL != "" && strings.TrimSuffix(c.URL, "/") != strings.TrimSuffix(publicURL, "/") {
		return nil, fmt.Errorf("url: %q differs from the setting public_url, %q; remove one of them", c.URL, publicURL)
	}
	if err := c.markBlankScopes(data); err != nil {
		return nil, err
	}
	if err := c.check(); err != nil {
		return nil, err
	}
	if c.ClientSecretFile != "" {
		secret, err := os.ReadFile(c.ClientSecretFile)
		if err != nil {
			return nil, fmt.Errorf("client_secret_file: %w", err)
		}
		c.secret = strings.TrimSpace(string(secret))
		if c.secret == "" {
			return nil, errors.New("client_secret_file: the file is empty")
		}
	}
	return c, nil
}

// markBlankScopes turns "scope:" without a value into an empty list, which check rejects. It would otherwise grant an unrestricted role.
func (c *Config) markBlankScopes(data []byte) error {
	var file struct {
		Roles []map[string]any `yaml:"roles"`
		Other map[string]any   `yaml:",inline"`
	}
	if err := manifest.Decode(data, &file); err != nil {
		return err
	}
	for i, entry := range file.Roles[:min(len(file.Roles), len(c.Roles))] {
		if value, present := entry["scope"]; present && value == nil {
			c.Roles[i].Scope = model.Selector{}
		}
	}
	return nil
}

func (c *Config) check() error {
	c.URL = strings.TrimSuffix(c.URL, "/")
	issuer, err := url.Parse(c.Issuer)
	if err != nil || !isSecureURL(issuer) {
		return fmt.Errorf("issuer: %q must be an address with https://, as the issuer spells it", c.Issuer)
	}
	own, err := url.Parse(c.URL)
	if err != nil || !isSecureURL(own) || own.RawQuery != "" || own.Fragment != "" {
		return fmt.Errorf(
			"url: %q must be the https:// address at which browsers reach hoist (or set public_url); plain http:// works on this machine only",
			c.URL,
		)
	}
	if c.ClientID == "" {
		return errors.New("client_id: set the ID of hoist's client at the issuer")
	}
	if c.UserClaim == "" || c.GroupsClaim == "" || c.Tenant == "" {
		return errors.New("user_claim, groups_claim and tenant: leave them out, or give them a value")
	}
	if len(c.Roles) == 0 {
		return errors.New("roles: no roles are assigned; give a group a role, or all users with group: \"*\"")
	}
	for i, r := range c.Roles {
		if (r.Group == "") == (r.User == "") || !slices.Contains(model.Roles(), r.Role) {
			return fmt.Errorf("roles, entry %d: set either group or user, and a role of viewer, editor, approver, operator or admin", i+1)
		}
		if problems := r.scoped().Check(""); r.Scope != nil && len(problems) > 0 {
			return fmt.Errorf("roles, entry %d: %s", i+1, problems[0].Message)
		}
	}
	c.dropOpenRoles()
	for _, domain := range c.EmailDomains {
		if domain == "" || strings.ContainsAny(domain, "@*/, ") {
			return fmt.Errorf("email_domains: invalid domain %q: write it as in example.com, and list each subdomain", domain)
		}
	}
	for i, r := range c.Roles {
		if r.User != "" && c.UserClaim == "email" && len(c.EmailDomains) > 0 && !c.inEmailDomains(r.User) {
			return fmt.Errorf("roles, entry %d: user %q can never sign in: expected an address in email_domains", i+1, r.User)
		}
	}
	if c.Name == "" {
		c.Name = issuer.Hostname()
	}
	return nil
}

// isSecureURL reports whether u uses HTTPS, or HTTP on loopback.
func isSecureURL(u *url.URL) bool {
	local := u.Hostname() == "localhost" || u.Hostname() == "127.0.0.1" || u.Hostname() == "::1"
	return u.Host != "" && (u.Scheme == "https" || u.Scheme == "http" && local)
}

// groupList formats at most ten group names. A user can be in hundreds of groups, and browsers drop a message that lists all of them.
func groupList(groups []string) string {
	const most = 10
	if len(groups) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(groups[:most], ", "), len(groups)-most)
	}
	return strings.Join(groups, ", ")
}

// usesGroups reports whether any role depends on the groups claim.
func (c *Config) usesGroups() bool {
	return slices.ContainsFunc(c.Roles, func(r RoleOf) bool { return r.Group != "" && r.Group != allUsersGroup })
}

// applies reports whether a role is assigned to p. E-mail addresses are compared without case, other user claims exactly.
func (c *Config) applies(r RoleOf, p *User) bool {
	if r.User != "" {
		return r.User == p.User || c.UserClaim == "email" && equalASCIIFold(r.User, p.User)
	}
	return r.Group == allUsersGroup || slices.Contains(p.Groups, r.Group)
}

// ScopedRoles returns the roles that a user has only for some flags and segments. They apply in addition to the result of Access.
func (c *Config) ScopedRoles(p *User) (roles []model.ScopedRole) {
	for _, r := range c.Roles {
		if len(r.Scope) > 0 && r.Role != model.RoleViewer && c.applies(r, p) {
			roles = append(roles, r.scoped())
		}
	}
	return roles
}

// Access returns a user's permissions: a grant with the base role, and the higher roles that apply in specific environments. A role with a
// scope counts as viewer here, because it reads everything; see ScopedRoles.
func (c *Config) Access(p *User, environments []string) (model.Grant, map[string]model.Role, error) {
	best := map[string]model.Role{} // by environment; "" means all, including future ones
	grant := model.Grant{Tenant: c.Tenant, Kind: model.TokenAdmin, Name: "signs in with " + c.Name, Owner: p.User, Email: p.Email}
	for _, r := range c.Roles {
		if !c.applies(r, p) {
			continue
		}
		// A policy cannot list a name that CheckText rejects, so leaving it out loses no approval.
		if r.Group != "" && r.Group != allUsersGroup && len(model.CheckText("", r.Group, model.MaxActor)) == 0 &&
			!slices.Contains(grant.Groups, r.Group) {
			grant.Groups = append(grant.Groups, r.Group)
		}
		if len(r.Scope) > 0 {
			r.Role = model.RoleViewer
		}
		in := r.Environments
		if len(in) == 0 {
			in = []string{""}
		}
		for _, key := range in {
			if key != "" && !slices.Contains(environments, key) {
				continue // the environment may be created later
			}
			if !best[key].Includes(r.Role) {
				best[key] = r.Role
			}
		}
	}
	if len(best) == 0 && p.groupsProblem != "" && c.usesGroups() {
		return grant, nil, newError(model.KindDenied, "%s has no role: %s", p.User, p.groupsProblem)
	}
	if len(best) == 0 {
		return grant, nil, &model.Error{Kind: model.KindDenied, Detail: fmt.Sprintf(
			"%s may sign in at %s, but no group of theirs has a role here (groups: %s); an administrator can assign one in oidc_file",
			p.User, c.Name,
			groupList(p.Groups))}
	}
	everywhere := best[""]
	grant.Role = everywhere
	if everywhere == "" {
		for _, key := range environments {
			if role, ok := best[key]; ok {
				grant.Environments = append(grant.Environments, key)
				if grant.Role == "" || grant.Role.Includes(role) {
					grant.Role = role // the lowest role becomes the base role
				}
			}
		}
	}
	more := map[string]model.Role{}
	for key, role := range best {
		if key != "" && !grant.Role.Includes(role) {
			more[key] = role
		}
	}
	return grant, more, nil
}
