package message

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/format/phrase"
)

// The Terraform provider removes the advice for other clients from an error, starting at the phrase.
func TestMessages_StartChangeRequestAdviceWithSharedPhrase(t *testing.T) {
	found := 0
	for _, s := range scanSites(t) {
		// The provider starts no rollouts, so it never receives the error that lists a template as the alternative.
		if strings.Contains(s.text, "the header Hoist-Change") && !strings.Contains(s.text, "hoist template list") {
			found++
			require.Regexp(t, `[:;] `+regexp.QuoteMeta(phrase.ChangeRequestAdvice)+`.*the header Hoist-Change`, s.text, s.position)
		}
	}
	require.NotZero(t, found)
}
