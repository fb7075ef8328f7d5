package reasons

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

// The details are literals, because released servers have stored them.
func TestOf_RecognizesStoredWordings(t *testing.T) {
	for detail, want := range map[string]Reasons{
		"":                                   {},
		"the query returned: throttled: no":  {},
		"throttled: no query is sent for 1s": {Throttled: true},
		"the source is unavailable: 503":     {Outage: true},
		"the answer is partial: store down":  {Partial: true},
		"without data":                       {WithoutData: true},
		"not checked: too few users":         {NotChecked: true},
		"waiting until noon for errors; 0.1": {ImposedWait: "noon for errors"},

		"empty; the source reports an error: denied":                        {SourceError: true},
		"3 users were counted since the weight changed; a verdict needs 20": {TooFewUsers: true},
		"0.1; compared with the last stable result from below 100%":         {EarlierStable: true},
		"much worse than the last stable result: 0.3":                       {Worsened: true},
		"The rollout waits because of repeated crashes of shop":             {Crashes: true},
		"The rollout waits for processes of shop":                           {Crashes: true},
		"the response is not JSON, so jsonPath was ignored":                 {Doubtful: true},

		"the response is an HTML page, which may be a sign-in or maintenance page; add a successCondition":          {Doubtful: true},
		"a series has no stable series with the same labels, so it cannot fail; add a fixed limit to the condition": {Doubtful: true},
	} {
		require.Equal(t, want, Of(&model.Measurement{Verdict: model.VerdictNoData, Detail: detail}), detail)
	}
	require.Zero(t, Of(nil))
	require.Zero(t, Of(&model.Measurement{Verdict: model.VerdictFailed, Detail: "throttled: a response"}))
}

func TestSubject_MatchesStoredEvents(t *testing.T) {
	events := map[Subject]string{
		MetricSubject("requests", ""):          "Metric requests: No request was reported",
		MetricSubject("requests", "few users"): "Metric requests (few users): 3 % failed",
		CrashSubject("shop"):                   "The rollout waits because of repeated crashes of shop. If the variant",
		CrashSubject("shop-api"):               "The rollout waits because of repeated crashes of shop-api. If the variant",
	}
	for subject := range events {
		for other, why := range events {
			require.Equal(t, subject == other, subject.Matches(model.Event{Why: why}), why)
		}
	}
}
