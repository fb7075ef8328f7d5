package output

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// ServerWarning is a server's warning that needs a decision.
type ServerWarning struct {
	Text string
	Code string

	// The remaining fields are those of hoistv1.WarningGroup.
	heading, line, footer string
	isEmergency           bool
}

// NewWarning returns a warning that GroupWarnings can join with others. group may be nil.
func NewWarning(text string, group *hoistv1.WarningGroup) ServerWarning {
	return ServerWarning{Text: text, heading: group.GetHeading(), line: group.GetLine(), footer: group.GetFooter(),
		isEmergency: group.GetEmergency()}
}

// warned is a message of the API with warnings.
type warned interface {
	GetWarnings() []string
	GetWarningDetails() []*hoistv1.Problem
}

// Warnings returns the warnings of a message that need a decision, with fields as in Problem and times in the local time zone.
// targetOptions, which select the server and the environment, end each command.
func Warnings(m warned, targetOptions string) (warnings []ServerWarning) {
	details := m.GetWarningDetails()
	for i, text := range m.GetWarnings() {
		var p *hoistv1.Problem
		if i < len(details) {
			p = details[i]
		}
		if p.GetInformational() {
			continue
		}
		if p.GetField() != "" {
			text = Problem(p.GetField(), p.GetMessage())
		}
		if p.GetCode() == phrase.CodeHoldsPlans {
			text += "; to keep the plans running, its author or an approver adds --keep-plans"
		}
		options := optionsFor(p.GetCommand(), targetOptions)
		if strings.HasPrefix(p.GetCommand(), revokeCommand) { // each command of the chain needs them, and its own --tenant must come last
			text = strings.TrimSuffix(text, p.GetCommand()) + strings.ReplaceAll(p.GetCommand(), revokeCommand, revokeCommand+options)
			options = ""
		}
		w := NewWarning(WithLocalTimes(text, p.GetTimes())+options, p.GetGroup())
		w.Code, w.line = p.GetCode(), WithLocalTimes(w.line, p.GetTimes())
		if p.GetGroup() != nil && p.GetCommand() != "" {
			w.footer = "to restore them: " + p.GetCommand() + options
		}
		warnings = append(warnings, w)
	}
	return warnings
}

const revokeCommand = "hoist token revoke"

var environmentOption = regexp.MustCompile(`^ -e \S+`)

// optionsFor returns the target options that the command of a warning accepts.
func optionsFor(command, targetOptions string) string {
	switch {
	case command == "" || command == "hoist validate" || command == "hoist token list":
		return ""
	case strings.HasPrefix(command, "hoist change approve ") || strings.HasPrefix(command, "hoist promotion "):
		return environmentOption.ReplaceAllString(targetOptions, "") // these commands find the request in any environment
	case strings.HasPrefix(command, revokeCommand):
		return environmentOption.ReplaceAllString(targetOptions, "")
	}
	return targetOptions
}

// WarningTexts returns the text of each warning.
func WarningTexts(warnings []ServerWarning) (texts []string) {
	for _, w := range warnings {
		texts = append(texts, w.Text)
	}
	return texts
}

// WarningCodes returns the codes of the warnings of a message that need a decision.
func WarningCodes(m warned) (codes []string) {
	for _, w := range Warnings(m, "") {
		codes = append(codes, w.Code)
	}
	return codes
}

// warningGroup is the overwritten writes of one item, or any other single warning.
type warningGroup struct {
	first               ServerWarning
	footer              string
	emergencies, others []string
}

// GroupWarnings escapes warnings, and joins those about the overwritten writes of one item into one warning with a line for each write.
// Emergency changes come first, and so do their items.
func GroupWarnings(warnings []ServerWarning) []Lines {
	var groups []*warningGroup
	byHeading := map[string]*warningGroup{}
	for _, w := range warnings {
		g := byHeading[w.heading]
		if g == nil || w.heading == "" {
			g = &warningGroup{first: w}
			groups, byHeading[w.heading] = append(groups, g), g
		}
		g.footer = cmp.Or(g.footer, w.footer)
		if w.isEmergency {
			g.emergencies = append(g.emergencies, oneLine(w.line))
		} else {
			g.others = append(g.others, oneLine(w.line))
		}
	}
	slices.SortStableFunc(groups, func(a, b *warningGroup) int { return len(b.emergencies) - len(a.emergencies) })
	texts := make([]Lines, len(groups))
	for i, g := range groups {
		texts[i] = g.format()
	}
	return texts
}

func (g *warningGroup) format() Lines {
	lines := slices.Concat(g.emergencies, g.others)
	if len(lines) == 1 {
		return Lines(oneLine(g.first.Text))
	}
	if g.footer != "" {
		lines = append(lines, oneLine(g.footer))
	}
	return Lines(oneLine(g.first.heading) + ":\n  " + strings.Join(lines, "\n  "))
}
