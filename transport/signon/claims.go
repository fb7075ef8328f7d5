package signon

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// claims is the payload of an ID token or a UserInfo response.
type claims map[string]any

// lookup returns the claim with the given name or, failing that, at the dotted path, such as realm_access.roles. The whole name
// comes first because namespaced claims are URLs. A null claim counts as absent.
func (c claims) lookup(name string) (value any, found bool) {
	if value = c[name]; value != nil {
		return value, true
	}
	for i := range name {
		if nested, ok := c[name[:i]].(map[string]any); ok && name[i] == '.' {
			if value, found = claims(nested).lookup(name[i+1:]); found {
				return value, true
			}
		}
	}
	return nil, false
}

// claimSets holds the sources of claims in order of precedence.
type claimSets []claims

func (s claimSets) lookup(name string) (value any, found bool) {
	for _, c := range s {
		if value, found = c.lookup(name); found {
			return value, true
		}
	}
	return nil, false
}

func (s claimSets) text(name string) string {
	value, _ := s.lookup(name)
	text, _ := value.(string)
	return text
}

// verificationClaims are the claims with which an issuer confirms an address. Entra ID uses xms_edov.
var verificationClaims = []string{"email_verified", "xms_edov"}

// hasVerification reports whether the claims confirm or deny an address.
func (c claims) hasVerification() bool {
	return slices.ContainsFunc(verificationClaims, func(name string) bool { _, present := c[name]; return present })
}

// checksEmail reports whether an unverified address is rejected, because the address names or admits the user.
func (c *Config) checksEmail() bool {
	return !c.TrustUnverifiedEmail && (c.UserClaim == "email" || len(c.EmailDomains) > 0)
}

// emailVerification reports whether the issuer confirms that the address belongs to the user, and the name of a claim that denies
// it. Any value other than true denies it, because issuers differ in the claim's type.
func (s claimSets) emailVerification(email string) (confirmed bool, deniedBy string) {
	for _, c := range s {
		if other, ok := c["email"].(string); ok && !equalASCIIFold(other, email) {
			continue // these claims are about another address
		}
		for _, name := range verificationClaims {
			value, present := c[name]
			if !present {
				continue
			}
			if text := strings.ToLower(fmt.Sprint(value)); text != "true" && text != "1" {
				return false, name
			}
			confirmed = true
		}
	}
	return confirmed, ""
}

// identify returns the user whom the claims describe, or the reason why they may not sign in.
func (c *Config) identify(s claimSets) (*User, error) {
	user := &User{User: s.text(c.UserClaim), Email: s.text("email")}
	if user.User == "" {
		return nil, newError(model.KindDenied,
			"%s sent no string claim %s; request its scope, or set another user_claim in oidc_file", c.Name, c.UserClaim)
	}
	confirmed, deniedBy := s.emailVerification(user.Email)
	if deniedBy != "" && c.checksEmail() {
		return nil, newError(model.KindDenied,
			"%s has not verified the address %s (claim %s); verify it there, or see trust_unverified_email in oidc_file",
			c.Name, user.Email, deniedBy)
	}
	if !confirmed && c.checksEmail() && slices.ContainsFunc(s, claims.hasVerification) { // the user changed the address during the sign-in
		return nil, newError(model.KindDenied,
			"%s sent the address %s, but the verification status of another address; sign in again", c.Name, user.Email)
	}
	if len(c.EmailDomains) > 0 {
		if err := c.checkDomain(user.Email, confirmed, s.text("hd")); err != nil {
			return nil, err
		}
	}
	user.Groups, user.groupsProblem = c.groups(s)
	return user, nil
}

const googleIssuer = "https://accounts.google.com"

// checkDomain enforces email_domains. Google also verifies the company address of a private account, which outlives the employment,
// so there the hosted domain of the account's Workspace must be allowed too.
func (c *Config) checkDomain(email string, confirmed bool, hostedDomain string) error {
	switch {
	case !c.inEmailDomains(email):
		return newError(model.KindDenied, "the address %q is not in email_domains of oidc_file; sign in with your work account", email)
	case !confirmed && !c.TrustUnverifiedEmail:
		return newError(model.KindDenied, "email_domains needs a verified address, and %s sent neither email_verified nor xms_edov; "+
			"add that claim, or see trust_unverified_email in oidc_file", c.Name)
	case c.Issuer == googleIssuer && !c.inEmailDomains("@"+hostedDomain):
		return newError(model.KindDenied,
			"%s does not belong to a Google Workspace in email_domains; sign in with your work account", email)
	}
	return nil
}

// groups returns the user's groups, and the reason if the claim is absent or cannot be read.
func (c *Config) groups(s claimSets) (groups []string, problem string) {
	value, found := s.lookup(c.GroupsClaim)
	switch value := value.(type) {
	case string:
		return []string{value}, ""
	case []any:
		for _, item := range value {
			if name, ok := item.(string); ok {
				groups = append(groups, name)
			}
		}
		if len(groups) == len(value) {
			return groups, ""
		}
	}
	_, distributed := s.lookup("_claim_names." + c.GroupsClaim)
	_, hasGroups := s.lookup("hasgroups")
	switch {
	case found:
		return groups, fmt.Sprintf("the claim %s is not a string or a list of strings; correct groups_claim in oidc_file", c.GroupsClaim)
	case distributed || hasGroups:
		return nil, c.Name + " left the groups out because there are too many (groups overage); " +
			"emit only the groups assigned to the application, or use app roles with groups_claim: roles"
	}
	return nil, fmt.Sprintf("%s sent no claim %s; add the user to a group, or check groups_claim and scopes in oidc_file",
		c.Name, c.GroupsClaim)
}

// equalASCIIFold is strings.EqualFold without Unicode folding, under which the Kelvin sign equals k.
func equalASCIIFold(a, b string) bool { return len(a) == len(b) && strings.EqualFold(a, b) }

func (c *Config) inEmailDomains(email string) bool {
	at := strings.LastIndexByte(email, '@')
	return at >= 0 && slices.ContainsFunc(c.EmailDomains, func(listed string) bool { return equalASCIIFold(listed, email[at+1:]) })
}
