package changecmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// reviewMessage is a change request or a promotion.
type reviewMessage interface {
	proto.Message
	timedRequest
	GetId() string
	GetExecutedRevision() uint64
	GetNotes() string
	GetCause() string
	GetAllowed() []string
	GetReviewers() []string
	GetApprovals() []*hoistv1.ChangeApproval
	GetRequiredApprovals() int32
	GetMissingTeams() []string
	GetTriggeredBy() []string
	GetEvents() []*hoistv1.ChangeEvent
	GetGuard() *hoistv1.ChangeGuard
}

// addReview adds the status and the next step of a change request or promotion, then its effect, its diff and its review.
func (r reviewSubject) addReview(p *output.Page, a *command.App, now time.Time) {
	options := a.Target.Options
	status := output.StatusStyle(r.status).Of(output.StatusWords(r.status))
	m := r.message
	var opened string
	var findings, events []string
	switch subject := r.message.(type) {
	case *hoistv1.Change:
		opened = output.Ago(subject.GetCreatedAt(), now) + " " + output.ByActor(subject.GetAuthor())
		p.Title(subject.GetTitle(), status, output.Plain.Of("change request in "+r.environment))
		r.addNextStep(p, m, "change", options)
		if id := subject.GetRevertedPromotionId(); id != "" {
			p.Field("Rolls back", "promotion "+id)
		}
	case *hoistv1.Promotion:
		opened = output.Ago(subject.GetCreatedAt(), now) + " " + output.ByActor(subject.GetCreatedBy())
		p.Title("Promotion from "+subject.GetSourceEnvironment()+" to "+r.environment,
			status, output.Plain.Of(output.StatusWords(subject.GetPromotionType())))
		if subject.GetForce() {
			p.Marked(output.Attention, "It is forced: "+r.environment+" gets an equal copy, and loses its own edits.")
		}
		if subject.GetStale() {
			p.Marked(output.Attention, "Its source or target has changed since the validation. Validate it again.")
		}
		r.addNextStep(p, m, "promotion", options)
		if awaitsRollback(subject) {
			p.Marked(output.Attention,
				"Its rollback is not applied yet. The effect below is that of the rollback, and the diff that of the promotion.")
		}
		if id := subject.GetRollbackChangeId(); id != "" {
			p.Commands("Rollback", "hoist change get "+id+options)
		}
		for _, f := range subject.GetValidation().GetFindings() {
			findings = append(findings, strings.ToLower(f.GetSeverity())+": "+f.GetMessage())
		}
		for _, e := range subject.GetEvents() {
			events = append(events, output.Time(e.GetAt())+"  "+e.GetMove()+" "+output.ByActor(e.GetActor()))
		}
	default:
		return
	}
	p.Gap()
	p.Effect(r.effect, a.ReviewFormat())
	p.Gap()
	addItems(p, r.items)
	p.Gap()
	var warnings []string
	for _, warning := range output.GroupWarnings(r.warnings) {
		warnings = append(warnings, strings.Split(strings.ReplaceAll(string(warning), "\n  ", "\n- "), "\n")...)
	}
	p.Messages("Warnings", warnings...)
	p.Field("Findings", findings...)
	p.Field("Notes", strings.Split(m.GetNotes(), "\n")...)
	p.Field("Approvals", approvalLines(m)...)
	p.Field("Comments", commentLines("", m.GetEvents())...)
	p.Field("Reviewers", strings.Join(m.GetReviewers(), ", "))
	p.Field("Start", startTimeText(m))
	if g := m.GetGuard(); g.GetId() != "" {
		p.Field("Guard", g.GetId()+", "+output.StatusWords(g.GetStatus()))
	} else if g.GetTemplate() != "" {
		p.Field("Guard", g.GetDuration()+" with template "+g.GetTemplate())
	} else {
		p.Field("Guard", g.GetDuration())
	}
	p.Field("Opened", opened)
	p.Field("Triggered", triggeredText(m.GetTriggeredBy()))
	p.Field("History", events...)
}

// addNextStep adds what blocks the subject, or else the command that advances it. noun is the command's group.
func (r reviewSubject) addNextStep(p *output.Page, m reviewMessage, noun, options string) {
	for _, b := range r.blockers {
		p.Marked(output.Failed, "It cannot be applied: "+blockerText(b))
	}
	p.Field("Cause", m.GetCause())
	var advancing []string
	switch missing := int(m.GetRequiredApprovals()) - countApprovals(m.GetApprovals()); {
	case len(r.blockers) > 0 || r.status == "SCHEDULED":
	case r.status == "CHANGES_REQUESTED":
		p.Text(output.Plain.Of("It waits for its author to edit it."))
	case r.status == "DRAFT" || r.status == "INVALID" || isStale(m):
		advancing = []string{"validate"}
	case needsOperator(m):
		p.Text(output.Plain.Of("It ends a kill, so it waits for an operator to approve or apply it."))
		advancing = []string{"approve", "apply"}
	case missing > 0 && slices.Contains(m.GetAllowed(), "approve"):
		p.Text(output.Plain.Of("It waits for " + output.Count(missing, "approval") + ". Its author cannot approve it."))
		advancing = []string{"approve"}
	case len(m.GetMissingTeams()) > 0 && slices.Contains(m.GetAllowed(), "approve"):
		advancing = []string{"approve"}
	default:
		advancing = []string{"apply", "execute"}
	}
	others := slices.Clone(m.GetAllowed())
	for _, action := range advancing {
		if at := slices.Index(others, action); at >= 0 {
			p.Commands("Next", r.actionCommand(noun, action)+options)
			others = slices.Delete(others, at, at+1)
		}
	}
	p.Field("Actions", strings.Join(others, ", "))
}

func needsOperator(m reviewMessage) bool {
	change, ok := m.(*hoistv1.Change)
	return ok && change.GetNeedsOperator()
}

func isStale(m reviewMessage) bool {
	promotion, ok := m.(*hoistv1.Promotion)
	return ok && promotion.GetStale()
}

func approvalLines(m reviewMessage) []string {
	lines := []string{fmt.Sprintf("%d of %d", countApprovals(m.GetApprovals()), m.GetRequiredApprovals())}
	if m.GetRequiredApprovals() == 0 {
		lines[0] = "None required"
	}
	for _, approval := range m.GetApprovals() {
		name := output.ActorName(approval.GetBy())
		if approval.GetLapsed() {
			name += " (no longer valid)"
		}
		lines = append(lines, name+": "+cmp.Or(approval.GetComment(), "approved"))
	}
	if teams := m.GetMissingTeams(); len(teams) > 0 {
		lines = append(lines, "Teams that must still approve: "+strings.Join(teams, ", "))
	}
	return append(lines, resetCauseText(m.GetEvents()), holdText(m))
}

// addImpact adds a preview, which may be nil.
func addImpact(p *output.Page, preview *hoistv1.PreviewResponse) {
	if preview == nil {
		return
	}
	r := describeImpact(preview, func(text string) string { return text }) // the page escapes
	p.Field("Impact", append([]string{r.summary}, r.notes...)...)
	if len(r.rows) > 0 {
		p.Gap()
		p.Table(strings.Fields(strings.ToUpper(strings.Join(impactHeader, " "))), r.rows)
	}
}

// triggeredText names the users who triggered the pipelines that wrote a request. It returns "" if there are none.
func triggeredText(logins []string) string {
	if len(logins) == 0 {
		return ""
	}
	return "by " + strings.Join(logins, ", ")
}

func showTriggeringUsers(a *command.App, logins []string) {
	if len(logins) > 0 {
		a.Print("its pipeline was triggered %s\n", triggeredText(logins))
	}
}
