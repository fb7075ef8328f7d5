package changecmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestOmittedEffects_SkipsFlagsInServerSummary(t *testing.T) {
	const sentence = "No user is affected."
	written, dependent := effect.Flag{Sentence: sentence}, effect.Flag{Sentence: sentence}
	written.Key, written.Written = "a", true
	dependent.Key, dependent.Through = "b", []string{"flag/a"}
	e := &hoistv1.Effect{Summary: written.Line() + " " + dependent.Line()}
	for _, key := range []string{"a", "b", "c"} {
		e.Flags = append(e.Flags, &hoistv1.FlagEffect{Key: key, Sentence: sentence})
	}
	require.Equal(t, []string{"Flag `c`: " + sentence}, omittedEffects(e))
}
