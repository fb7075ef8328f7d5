package rolloutrule

import "slices"

// The differences that the setting "allow" of a requests metric can list.
const (
	AllowClientErrors = "4xx"
	AllowRedirects    = "redirects"
	AllowAbandoned    = "abandoned"
	AllowSlow         = "slow"
	AllowOther        = "other" // failures outside the comparison

	// AllowChoices lists them for an error message.
	AllowChoices = "4xx, redirects, abandoned, slow or other"
)

// CanAllow reports whether the setting "allow" can list a name.
func CanAllow(name string) bool {
	return slices.Contains([]string{AllowClientErrors, AllowRedirects, AllowAbandoned, AllowSlow, AllowOther}, name)
}
