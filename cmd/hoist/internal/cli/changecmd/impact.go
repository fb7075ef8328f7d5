package changecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxImpactRows limits the groups in a table. -o json prints all of them.
const maxImpactRows = 50

// impactReport is an impact preview in words. Its strings are safe for the format whose quoting function built it.
type impactReport struct {
	summary string
	rows    [][]string
	notes   []string
}

var impactHeader = []string{"Flag", "Rule", "Result", "Contexts", "Percent"}

// describeImpact words a preview. quote formats each piece of untrusted text.
func describeImpact(p *hoistv1.PreviewResponse, quote func(string) string) (r impactReport) {
	switch total := p.GetPeople(); {
	case p.GetOff():
		r.summary = "no data: the server keeps no contexts, because no_preview is set"
	case total == 0 && len(p.GetGaps()) > 0:
		r.summary = "no data"
	case total == 0:
		r.summary = "no data: no context was recorded in the last hour. SDKs and edges contribute contexts only if they opt in"
	case p.GetChanged() == 0 && len(p.GetFlags()) > 0: // only a request with a start time has rows although nothing changes at once
		r.summary = fmt.Sprintf("%s of recent contexts (%d of %d) would get another result at the start time",
			formatPercentage(p.GetChangedLater(), total), p.GetChangedLater(), total)
	case p.GetChangedLater() > p.GetChanged():
		r.summary = fmt.Sprintf("%s of recent contexts (%d of %d) would get another result later, and %d at once",
			formatPercentage(p.GetChangedLater(), total), p.GetChangedLater(), total, p.GetChanged())
	default:
		r.summary = fmt.Sprintf("%s of recent contexts (%d of %d) would get another result",
			formatPercentage(p.GetChanged(), total), p.GetChanged(), total)
	}
	var newFlagRows [][]string // they come last, so that they cannot displace an existing flag
	for _, f := range p.GetFlags() {
		if rows := flagImpactRows(p, f, quote); f.GetChange() == "added" {
			newFlagRows = append(newFlagRows, rows...)
		} else {
			r.rows = append(r.rows, rows...)
		}
	}
	r.rows = append(r.rows, newFlagRows...)
	if omitted := len(r.rows) - maxImpactRows; omitted > 0 {
		r.rows, r.notes = r.rows[:maxImpactRows], append(r.notes, fmt.Sprintf("%d more rows are not shown; -o json has them", omitted))
	}
	if names := describeSample(p.GetApplications(), quote); names != "" {
		r.notes = append(r.notes, "The sample covers only "+names)
	}
	for _, gap := range p.GetGaps() {
		r.notes = append(r.notes, "Partial data: "+quote(gap))
	}
	return r
}

// flagImpactRows returns one row for each group of a flag, after a total if there are several.
func flagImpactRows(p *hoistv1.PreviewResponse, f *hoistv1.PreviewedFlag, quote func(string) string) (rows [][]string) {
	name := quote(f.GetKey()) + map[string]string{"added": " (new)", "indirect": " (through a dependency)"}[f.GetChange()]
	row := func(rule, result string, n uint32) []string {
		return []string{name, rule, result, fmt.Sprint(n), formatPercentage(n, p.GetPeople())}
	}
	variant := func(key string) string {
		if key == "" {
			return "code default"
		}
		return quote(key)
	}
	for _, g := range p.GetGroups() {
		if g.GetFlag() != f.GetKey() {
			continue
		}
		result := variant(g.GetBefore()) + " → " + variant(g.GetAfter())
		switch {
		case g.GetBefore() != g.GetAfter():
		case f.GetChange() == "removed": // a config has no variants
			result = "value → code default"
		case f.GetChange() == "added":
			result = "code default → value"
		default:
			result = "another value"
		}
		rows = append(rows, row(describeDecision(g, quote), result, g.GetPeople()))
	}
	if len(rows) != 1 {
		rows = slices.Insert(rows, 0, row("(total)", "-", f.GetPeople()))
	}
	return rows
}

// describeDecision names what decides a group's result after the change, and the rule that decides now if that is another one.
func describeDecision(g *hoistv1.PreviewedGroup, quote func(string) string) string {
	after := "default"
	switch {
	case g.GetReason() == "FLAG_NOT_FOUND":
		after = "flag removed"
	case g.GetReason() != "":
		after = strings.ToLower(strings.ReplaceAll(g.GetReason(), "_", " "))
	case g.GetRuleId() != "":
		after = "rule " + quote(g.GetRuleId())
	}
	if before := g.GetBeforeRuleId(); before != "" && before != g.GetRuleId() {
		return after + " (was rule " + quote(before) + ")"
	}
	return after
}

func describeSample(applications []*hoistv1.PreviewedApplication, quote func(string) string) string {
	const shown = 20
	var names []string
	for _, a := range applications[:min(len(applications), shown)] {
		name, token := "unnamed callers", ""
		if a.GetName() != "" {
			name = quote(a.GetName())
		}
		if a.GetClientToken() {
			token = ", client token"
		}
		names = append(names, fmt.Sprintf("%s (%d%s)", name, a.GetPeople(), token))
	}
	if omitted := len(applications) - shown; omitted > 0 {
		names = append(names, fmt.Sprintf("and %d more", omitted))
	}
	return strings.Join(names, ", ")
}

// formatPercentage never rounds to 0% or 100%, which would claim that no user or every user is affected.
func formatPercentage(part, total uint32) string {
	percent := 100 * float64(part) / float64(total)
	switch {
	case part > 0 && percent < 0.1:
		return "<0.1%"
	case part < total && percent > 99.9:
		return ">99.9%"
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", percent), ".0") + "%"
}

// showImpact prints a preview in table output. p may be nil.
func showImpact(a *command.App, p *hoistv1.PreviewResponse) {
	if p == nil {
		return
	}
	r := describeImpact(p, func(text string) string { return text }) // Print and Table escape
	a.Print("Impact: %s\n", r.summary)
	if len(r.rows) > 0 {
		output.Table(a.Stdout, strings.Fields(strings.ToUpper(strings.Join(impactHeader, " "))), r.rows)
	}
	for _, note := range r.notes {
		a.Print("%s\n", note)
	}
}

// reviewSubject is the part that "change get" and "promotion get" have in common.
type reviewSubject struct {
	noun, id, environment, status string
	effect                        *hoistv1.Effect
	message                       reviewMessage
	items                         []*hoistv1.ChangedItem
	blockers                      []*hoistv1.ChangeBlocker
	warnings                      []output.ServerWarning
	pending                       bool   // it has content that can still be applied
	diffHash                      string // identifies the diff that an approval applies to
}

func changeSubject(c *hoistv1.Change) reviewSubject {
	return reviewSubject{
		"Change request", c.GetId(), c.GetEnvironment(), c.GetStatus(), c.GetEffect(), c, c.GetItems(), c.GetBlockers(),
		output.Warnings(c, " -e "+c.GetEnvironment()),
		c.GetKind() != "review" && slices.Contains(c.GetAllowed(), "cancel"), c.GetDiffHash(),
	}
}

func promotionSubject(p *hoistv1.Promotion) reviewSubject {
	return reviewSubject{
		"Promotion", p.GetId(), p.GetTargetEnvironment(), p.GetStatus(), p.GetEffect(), p, p.GetItems(), p.GetBlockers(),
		output.Warnings(p, " -e "+p.GetTargetEnvironment()),
		remote.IsPendingPromotion(p), p.GetValidation().GetDiffHash(),
	}
}

// fetchImpact returns nil if there is nothing left to apply. Unless the impact is required, a failure is only a note, because a viewer may
// read a change request but not its impact.
func (r reviewSubject) fetchImpact(ctx context.Context, a *command.App, n *remote.Node, required bool) (*hoistv1.PreviewResponse, error) {
	if !r.pending && !required {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	p, err := n.Eval.Preview(ctx, &hoistv1.PreviewRequest{Environment: r.environment, ChangeId: r.id})
	switch {
	case err == nil && !required && p.GetPeople() == 0 && len(p.GetGaps()) == 0:
		return nil, nil // no application contributes contexts, which is normal
	case err == nil || required:
		return p, err
	case connect.CodeOf(err) == connect.CodePermissionDenied:
		a.Notef("note: the impact is not shown, because that needs the role editor")
	default:
		a.Notef("note: the impact is not shown: %s", failure.From(err).Lines())
	}
	return nil, nil
}

// showImpactInTable prints the impact of a pending change request or promotion, as far as it is available.
func (r reviewSubject) showImpactInTable(ctx context.Context, a *command.App, n *remote.Node) {
	if a.Output == "table" {
		p, _ := r.fetchImpact(ctx, a, n, false) // it fails only if the impact is required
		showImpact(a, p)
	}
}

// showDetails prints the status, the review and the diff in table output.
func (r reviewSubject) showDetails(a *command.App) {
	switch m := r.message.(type) {
	case *hoistv1.Change:
		showChangeRequest(a, m)
	case *hoistv1.Promotion:
		showPromotion(a, m)
	}
}

// reviewCommand completes a "get ID" command.
func reviewCommand(a *command.App, kind workflow, c *cobra.Command) *cobra.Command {
	withImpact := c.Flags().Bool("impact", false,
		"report which recent contexts would get another result (default: true for table and markdown output)")
	c.Args = command.Takes("ID")
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		r, _, err := kind.fetch(ctx, n, args[0])
		if err != nil {
			return err
		}
		var impact *hoistv1.PreviewResponse
		if *withImpact || !c.Flags().Changed("impact") && (a.Output == "table" || a.Output == "markdown") {
			if impact, err = r.fetchImpact(ctx, a, n, *withImpact); err != nil {
				return err
			}
		}
		switch {
		case a.Output == "markdown":
			fmt.Fprint(a.Stdout, r.markdown(impact).String())
		case a.ShowsPages():
			a.ShowPage(func(p *output.Page) {
				r.addReview(p, a, time.Now())
				addImpact(p, impact)
			})
		case a.Output == "table":
			a.ShowEffect(r.effect)
			r.showDetails(a)
			for _, warning := range output.GroupWarnings(r.warnings) {
				a.Print("warning: %s\n", warning)
			}
			showImpact(a, impact)
			if r.awaitsApproval() {
				a.Notef("to approve what is shown here: %s%s", r.actionCommand(kind.noun, "approve"), a.Target.Options)
			}
		case impact == nil:
			return a.ShowMessage(r.message)
		default:
			return showMessageWithImpact(a, r.message, impact)
		}
		return nil
	})
	return a.PrintingEffect(a.Remote(c), "table", "json", "yaml", "markdown")
}

func showMessageWithImpact(a *command.App, m proto.Message, impact *hoistv1.PreviewResponse) error {
	var fields map[string]json.RawMessage
	data, err := output.MessageJSON(m)
	if err := cmp.Or(err, json.Unmarshal(data, &fields)); err != nil {
		return err
	}
	if fields["impact"], err = output.MessageJSON(impact); err != nil {
		return err
	}
	return a.ShowJSON(fields)
}
