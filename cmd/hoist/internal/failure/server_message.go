package failure

import (
	"regexp"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// These patterns shorten messages that are worded for clients of the API. They affect only what is printed, and also cover older servers.
var (
	// verbAndKey matches the start of "flag.get checkout: ..." and of "find route web: ...".
	verbAndKey = regexp.MustCompile(`^(?:([a-z]+)\.[a-z_.-]+|(?:get|find) ([a-z]+)) ([^\s"]+): `)
	// verbAndObject matches the start of `flag.put flag "checkout" in default/dev: ...`.
	verbAndObject = regexp.MustCompile(`^[a-z]+\.[a-z_.-]+ `)
	defaultTenant = regexp.MustCompile(`^(environment|[a-z]+ "[^"]*" in) default/`)
	// restAdvice matches the explanation of how each client opens a change request.
	restAdvice = regexp.MustCompile(`(?: for [a-z]+\.[a-z-]+)?[:;] ` + phrase.ChangeRequestAdvice + `.*?(?:work directly|REST\)$)`)
	// fieldAdvice matches the end of a message that only refers to its problems.
	fieldAdvice = regexp.MustCompile(`(?:: the [a-z]+ (?:is invalid|does not fit the flag))?; correct the named fields?$`)
)

// serverMessage returns the escaped message of a server's error with its problems. It omits the operation, and advice that the hint of
// the CLI replaces.
func serverMessage(text string, info *hoistv1.ErrorInfo) string {
	if info == nil {
		return output.Escaped(text, "")
	}
	detail, problems := info.GetDetail(), info.GetProblems()
	if len(problems) == 1 && text == problems[0].GetField()+": "+problems[0].GetMessage() {
		return output.WithLocalTimes(output.Problem(problems[0].GetField(), problems[0].GetMessage()), detail.GetTimes())
	}
	if text != detail.GetMessage() { // it has a target
		text = verbAndObject.ReplaceAllString(verbAndKey.ReplaceAllString(text, `$1$2 "$3": `), "")
		text = defaultTenant.ReplaceAllString(text, "$1 ")
	}
	text = strings.Replace(text, phrase.RepeatWithRequestID, "", 1)
	switch {
	case info.GetCode() == "ENV_PROTECTED":
		text = restAdvice.ReplaceAllString(text, "")
	case info.GetCode() == "NOT_FOUND" && detail.GetCode() != phrase.CodeUnknownTemplate:
		text = strings.TrimSuffix(text, "; "+detail.GetRemedy())
	case info.GetHint() != "":
		text = strings.TrimSuffix(text, "; "+info.GetHint())
	}
	separator := "\n  "
	if len(problems) == 1 && fieldAdvice.MatchString(text) {
		separator = ": "
	}
	message := output.Escaped(fieldAdvice.ReplaceAllString(text, ""), "")
	if len(problems) > 1 && fieldAdvice.MatchString(text) {
		message += ":"
	}
	for _, p := range problems {
		if len(problems) > 1 || !strings.HasSuffix(text, p.GetMessage()) {
			message += separator + output.Problem(p.GetField(), p.GetMessage())
		}
	}
	message = strings.ReplaceAll(message, " (the field enable in the API)", "")
	return output.WithLocalTimes(message, detail.GetTimes())
}
