package input

import (
	"regexp"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// nameComponent matches one of the later components of an LDAP distinguished name.
var nameComponent = regexp.MustCompile(`(?i)^\s*(ou|dc|o)=[^,]*$`)

// CheckGroups rejects a list option whose commas have split a distinguished name. No user would be in any of the parts.
func CheckGroups(option string, groups []string) error {
	for i := 1; i < len(groups); i++ {
		if nameComponent.MatchString(groups[i]) {
			return &failure.Error{
				Code:    failure.ExitUsage,
				Message: "--" + option + ": commas separate groups, so " + groups[i] + " would be a group of its own",
				Try:     "put a name with commas in double quotes: --" + option + ` '"CN=Release Managers,OU=Groups,DC=example"'`,
			}
		}
	}
	return nil
}
