package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeepPlans_AsksAtATerminal(t *testing.T) {
	t.Parallel()
	for reply, launches := range map[string]bool{"keep": true, "hold": false} {
		t.Run(reply, func(t *testing.T) {
			t.Parallel()
			startDevServer(t)
			planLaunch(t)
			remove := strings.Fields("flag rule remove next staff")
			require.Contains(t, replyOnTerminal(t, "", remove...), "nothing was written")

			screen, err := typeOnTerminal(t, reply, remove...)
			require.NoError(t, err, screen)
			require.Contains(t, screen, "[keep/hold]")
			require.Equal(t, launches, willLaunch(t))
		})
	}
}

func TestChangeApprove_OffersTheApplyAtATerminal(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		requestOptions, options, replies string
		isAsked, isApplied               bool
	}{
		"yes":        {replies: "y\ny", isAsked: true, isApplied: true},
		"default":    {replies: "y\n", isAsked: true},
		"--yes":      {options: " --yes", replies: "y"},
		"start time": {requestOptions: " --start-at 2090-11-10T00:00Z", replies: "y\ny"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			startDevServer(t)
			outputOf(t, "flag create next --default off --enabled")
			asApprover := protectDev(t)
			id := openedRequest(t, "flag set next --default on"+c.requestOptions)

			screen, err := typeOnTerminal(t, c.replies, strings.Fields("change approve "+id+asApprover+c.options)...)
			require.NoError(t, err, screen)
			require.Equal(t, c.isAsked, strings.Contains(screen, "Apply it now? [y/N]"), screen)
			require.Equal(t, c.isApplied, strings.Contains(outputOf(t, "eval next --user ann"), "true"))
		})
	}
}

func TestUnkillResume_ListsThePlansBeforeItAsks(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	planLaunch(t)
	outputOf(t, "flag kill next")
	unkill := strings.Fields("flag unkill next --resume")
	require.Regexp(t, `(?s)2090.*resumes request "Launch".*Continue\?`, replyOnTerminal(t, "", unkill...))
	require.False(t, willLaunch(t))
	replyOnTerminal(t, "y", unkill...)
	require.True(t, willLaunch(t))
}
