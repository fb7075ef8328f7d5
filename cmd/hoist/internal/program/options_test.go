package program

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
)

func TestWarnOfRepeatedOptions(t *testing.T) {
	for line, want := range map[string]string{
		"token create ci --kind edge -e dev --env=production": "--env",
		"flag kill a --reason one --reason two":               "--reason",
		"flag kill a -e dev -e dev":                           "",
		"flag kill a --reason -e -e dev":                      "",
		"eval a -c plan=pro -c country=NL":                    "",
		"edge -e dev -e production":                           "",
		"flag kill --unknown":                                 "",
	} {
		var stderr strings.Builder
		a := &command.App{Stderr: &stderr}
		warnOfRepeatedOptions(a, newRootCommand(a), strings.Fields(line))
		if want != "" {
			want = "warning: " + want + " is given more than once; only the last value is used\n"
		}
		require.Equal(t, want, stderr.String(), line)
	}
}
