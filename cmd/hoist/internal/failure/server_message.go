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
	switch problems := info.GetProblems(); {
	case len(problems) > 1:
		message += ":"
		for _, p := range problems {
			message += "\n  " + output.Problem(p.GetField(), p.GetMessage())
		}
	case len(problems) == 0:
	case summary == problems[0].GetField()+": "+problems[0].GetMessage():
		message = output.Problem(problems[0].GetField(), problems[0].GetMessage())
	case !strings.HasSuffix(summary, problems[0].GetMessage()):
		message += ": " + output.Problem(problems[0].GetField(), problems[0].GetMessage())
	}
	return output.WithLocalTimes(message, info.GetDetail().GetTimes())
}
