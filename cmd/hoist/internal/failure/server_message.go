package failure

import (
	"cmp"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// serverMessage returns the escaped summary of a server's error with its problems. text is the error's whole message, which is used if
// there is no summary.
func serverMessage(text string, info *hoistv1.ErrorInfo) string {
	summary := cmp.Or(info.GetSummary(), text)
	message := output.Escaped(summary, "")
	// The problems continue the sentence if the summary has lost the words that referred to them.
	problems, continues := info.GetProblems(), !strings.Contains(summary, info.GetDetail().GetMessage())
	separator := "\n  "
	switch {
	case len(problems) == 1 && summary == problems[0].GetField()+": "+problems[0].GetMessage():
		message, separator = "", ""
	case len(problems) == 1 && strings.HasSuffix(summary, problems[0].GetMessage()):
		problems = nil
	case len(problems) == 1 && continues:
		separator = ": "
	case len(problems) > 1 && continues:
		message += ":"
	}
	for _, p := range problems {
		message += separator + output.Problem(p.GetField(), p.GetMessage())
	}
	return output.WithLocalTimes(message, info.GetDetail().GetTimes())
}
