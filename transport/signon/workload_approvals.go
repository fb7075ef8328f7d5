package signon

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file validates the settings of workloads_file that decide which approvals the writes of a pipeline need.

// checkApprovals validates reviewed and allow_unknown_users. A reviewed binding must not be able to change more than flags, and must
// match only pushes to one protected branch.
func (b *workloadBinding) checkApprovals(p platform) error {
	switch ref := b.Claims["ref"]; {
	case b.AllowUnknownUsers && len(p.users) == 0:
		return errors.New("allow_unknown_users needs the platform github or gitlab, because no user triggers a pod; remove it")
	case !b.Reviewed:
		return nil
	case len(p.merge) == 0:
		return errors.New("reviewed needs the platform github or gitlab, because only their ID tokens name a protected branch")
	case b.Role != model.RoleEditor:
		return fmt.Errorf("invalid role %q: reviewed needs the role editor", b.Role)
	case len(b.Environments) == 0:
		return errors.New("reviewed needs a list of environments")
	case ref == "" || strings.ContainsAny(ref, "*?"):
		return errors.New("reviewed needs the claim ref with a protected branch, without a wildcard")
	}
	for _, name := range slices.Sorted(maps.Keys(p.merge)) {
		if b.Claims[name] != p.merge[name] {
			return fmt.Errorf("reviewed needs the claim %s: %q", name, p.merge[name])
		}
	}
	return nil
}

// collectLogins returns the members by issuer and normalized login. Entries with the same issuer have the same users.
func collectLogins(issuers []*workloadIssuer) (map[string]map[string]string, error) {
	byIssuer := map[string]map[string]string{}
	for _, issuer := range issuers {
		if byIssuer[issuer.Issuer] == nil {
			byIssuer[issuer.Issuer] = map[string]string{}
		}
		for _, name := range slices.Sorted(maps.Keys(issuer.Logins)) {
			login, member := model.NormalizeUser(name), issuer.Logins[name]
			switch known := byIssuer[issuer.Issuer][login]; {
			case len(platforms[issuer.Platform].users) == 0:
				return nil, errors.New("logins needs the platform github or gitlab, because no user triggers a pod; remove it")
			case strings.TrimSpace(login) == "" || strings.TrimSpace(member) == "":
				return nil, fmt.Errorf("invalid entry %q of logins: expected LOGIN: MEMBER, such as ann: ann@example.com", name)
			case known != "" && known != member:
				return nil, fmt.Errorf("logins: %s is mapped to both %s and %s; keep one", name, known, member)
			}
			byIssuer[issuer.Issuer][login] = member
		}
	}
	return byIssuer, nil
}
