package manifest_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/manifest"
)

func TestParse_ReadsEndDatesWithAnOffset(t *testing.T) {
	const file = `flags:
  - key: reports
    type: boolean
    default: "off"
    rules: [{id: targets-on, if: [{attribute: targetingKey, operator: in, values: [acme]}], then: "on"}]
    until:
      acme: %[1]s
segments:
  - key: trials
    include: [acme]
    until:
      acme: %[1]s
`
	for _, date := range []string{"2030-12-01 09:00:00Z", "2030-12-01 10:00:00.000 +01:00", "2030-12-01t09:00z", "2030-12-01 04:00:00-05",
		"2030-12-01T10:00:00+0100", "2030-12-01 09:00 UTC"} {
		content, findings := manifest.Parse(flagsYAMLFile(fmt.Sprintf(file, date)))
		require.False(t, findings.Failed(), findings)
		require.Contains(t, string(content.Flags[0].Canonical()), "2030-12-01T09:00:00Z", date)
		require.Contains(t, string(content.Segments[0].Canonical()), "2030-12-01T09:00:00Z", date)
	}
	for _, date := range []string{"2030-12-01", "2030-12-01 09:00:00", "2030-13-01 09:00:00Z"} {
		_, findings := manifest.Parse(flagsYAMLFile(fmt.Sprintf(file, date)))
		require.Contains(t, findings.String(), fmt.Sprintf("invalid end date %q", date))
	}
}
