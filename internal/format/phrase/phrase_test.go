package phrase

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The CLI and the Terraform provider must recognize what released servers send.
func TestPhrases_MatchReleasedServers(t *testing.T) {
	for released, current := range map[string]string{
		"in use: ":                       InUse,
		"possibly in use: ":              PossiblyInUse,
		"partial data: usage is unknown": UsageUnknown,
		"no such environment":            UnknownEnvironment,
		"Flag ":                          FlagSubject,
		"there is no flag":               UnknownFlag,
		"template.get":                   TemplateLookup,
		"send the same write":            ChangeRequestAdvice,
	} {
		require.Equal(t, released, current)
	}
}
