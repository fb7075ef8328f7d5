package webhook

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/notify"
)

const (
	formatJSON = notify.FormatJSON
	linkLabel  = "Open in hoist"
)

// formats maps the name of a format to the encoder of a notification's body.
var formats = map[string]func(*fsm.Notification) ([]byte, error){formatJSON: Body, "slack": encodeSlack, "teams": encodeTeams}

// isOmitted reports whether a notification is not sent in a format. Chat gets one message for each outcome of a guard and each weight of
// a rollout, so it omits the events that precede or repeat them, unless the receiver's events name them without a wildcard.
func isOmitted(format string, events []string, n *fsm.Notification) bool {
	if cmp.Or(format, formatJSON) == formatJSON || slices.Contains(events, n.Kind) {
		return false
	}
	var data struct {
		FollowUp bool
		Move     string
	}
	return n.Kind == "guard.started" || n.Kind == "guard.already-failing" ||
		json.Unmarshal(n.Data, &data) == nil && (data.FollowUp || n.Kind == "rollout.holding" && data.Move == "advance")
}

// chatMessage is the human-readable form of a notification. It contains user input, so both chat formats use plain-text elements, which
// render no links, mentions or markup.
type chatMessage struct {
	severity notify.Severity
	title    string
	table    []string // the lines of the effect's table, which need a monospaced font
	lines    []string
	link     string // to the web UI; built by the server, and empty without public_url
}

// chatData holds the fields of a notification's Data that chat messages show.
type chatData struct {
	notify.ChangeNotification
	Rows              []effect.Row
	Notes             []string
	URL               string
	Flag, Reason, Why string
	Weight            json.Number
	NeedsHuman        bool
	Objects           []string
	ObjectCount       int
	Author            string
}

// newChatMessage formats the notification of a rollout or of any other change.
func newChatMessage(n *fsm.Notification) (chatMessage, error) {
	if n.Kind == notify.EventStale {
		return newDigestMessage(n)
	}
	var data chatData
	if len(n.Data) > 0 {
		if err := json.Unmarshal(n.Data, &data); err != nil {
			return chatMessage{}, fmt.Errorf("notification %s: %w", n.ID, err)
		}
	}
	t := chatMessage{severity: notify.SeverityOf(n.Kind), title: singleLine(headline(n, &data)), link: data.URL}
	for _, c := range data.Changes {
		t.severity = max(t.severity, notify.SeverityOf(c.Type))
	}
	lines := []string{data.Summary}
	if len(data.Rows) > 1 {
		layout := effect.Format{NamesFlag: true, Now: time.UnixMilli(n.At)}.Arrange(data.Rows, data.Notes)
		t.table, lines = alignColumns(layout.Plain().Table), layout.Lines
	} else if len(data.Changes) > 0 { // the effect of a write has a line for each flag and note
		lines = strings.Split(data.Summary, "\n")
	}
	for _, line := range slices.Concat(lines, data.lines(), []string{authorLine(n, &data)}) {
		if line != "" {
			t.lines = append(t.lines, singleLine(line))
		}
	}
	return t, nil
}

// headline returns a phrase such as "Flag checkout killed in production".
func headline(n *fsm.Notification, data *chatData) string {
	noun, _, _ := strings.Cut(n.Kind, ".")
	title := describeEvent(n.Kind, n.Subject)
	switch {
	case n.Kind == "changes" && data.More:
		title = fmt.Sprintf("More than %d changes", data.Count)
	case n.Kind == "changes":
		title = fmt.Sprintf("%d changes", data.Count)
	case data.Title != "":
		title = describeEvent(n.Kind, noun+"/“"+data.Title+"”")
	}
	return withScope(title, n)
}

// withScope adds the environment and the tenant of a notification to a headline, unless they are its subject.
func withScope(title string, n *fsm.Notification) string {
	noun, _, _ := strings.Cut(n.Kind, ".")
	tenant := " in tenant "
	if n.Environment != "" && noun != string(model.ObjectEnvironment) {
		title, tenant = title+" in "+n.Environment, " of "
	}
	if n.Tenant != fsm.DefaultTenant && n.Tenant != "" && (noun != string(model.ObjectTenant) || n.Subject != noun+"/"+n.Tenant) {
		title += tenant + n.Tenant
	}
	return title
}

// alignColumns returns the rows of a table as lines.
func alignColumns(table [][]string) []string {
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	for _, row := range table {
		for i, cell := range row {
			row[i] = singleLine(cell)
		}
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	_ = w.Flush() // a strings.Builder does not fail
	return strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
}

// lines returns the diff and the details. Some may be empty.
func (data *chatData) lines() []string {
	lines := slices.Clone(data.Diff)
	if data.MoreDiff {
		lines = append(lines, "The diff has more lines.")
	}
	if data.Flag != "" && data.Weight == "0" { // the flag itself may still serve the candidate of a stopped rollout
		lines = append(lines, "Flag "+data.Flag)
	} else if data.Flag != "" {
		lines = append(lines, fmt.Sprintf("Flag %s, now at %s %%", data.Flag, data.Weight))
	}
	if len(data.Objects) > 0 {
		objects := strings.Join(data.Objects, ", ")
		if rest := data.ObjectCount - len(data.Objects); rest > 0 {
			objects += fmt.Sprintf(" and %d more", rest)
		}
		lines = append(lines, fmt.Sprintf("Write by %s: %s", data.Author, objects))
	}
	lines = append(lines, data.Next)
	if data.NeedsHuman {
		lines = append(lines, "An operator needs to act.")
	}
	for _, c := range data.Changes {
		inHeadline := len(data.Changes) == 1 || data.Title != "" && strings.HasPrefix(c.Subject, string(model.ObjectChange)+"/")
		if !inHeadline {
			lines = append(lines, "• "+describeEvent(c.Type, c.Subject))
		}
	}
	if rest := data.Count - len(data.Changes); rest > 0 {
		lines = append(lines, fmt.Sprintf("• and %d more", rest))
	}
	return lines
}

// authorLine returns the actor with the reason. It omits the message of the controller if the summary replaces it, and a reason that the
// summary quotes.
func authorLine(n *fsm.Notification, data *chatData) string {
	by, reason := "hoist", cmp.Or(fsm.Reword(data.Why), data.Reason)
	if n.Actor.Kind != model.ActorSystem && n.Actor.ID != "" {
		by = n.Actor.ID
	}
	byOperator := (n.Kind == "guard.cancelled" || n.Kind == "guard.accepted") && by != "hoist" // its summary lacks the operator's reason
	if data.Summary != "" && !byOperator {
		reason = ""
	}
	for _, c := range data.Changes {
		reason = cmp.Or(reason, c.Reason)
	}
	return strings.TrimSuffix("By "+by+": "+reason, ": ")
}

// describeEvent returns a phrase such as "Flag checkout killed" for the type flag.killed and the subject flag/checkout.
func describeEvent(eventType, subject string) string {
	noun, what, _ := strings.Cut(eventType, ".")
	kind, key, _ := strings.Cut(subject, "/")
	what = strings.NewReplacer("_", " ", "-", " ").Replace(what)
	if eventType == (fsm.TestNotificationTarget{}).Verb() {
		return "Test of notification target " + key
	}
	if kind == string(model.ObjectNotification) {
		return "Notification target " + key + " " + what
	}
	if kind == noun || noun == "promotion" || noun == "review" {
		return strings.ToUpper(noun[:1]) + noun[1:] + " " + key + " " + what
	}
	if kind == string(model.ObjectFlag) {
		what = "of flag " + key + " " + what
	}
	return strings.ToUpper(noun[:1]) + noun[1:] + " " + what
}

// singleLine removes bidi controls, and replaces line breaks and other control characters with spaces.
func singleLine(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Bidi_Control, r):
			return -1
		case unicode.IsControl(r) || unicode.In(r, unicode.Zl, unicode.Zp):
			return ' '
		}
		return r
	}, text)
}

// severityIcons are the prefixes of titles.
var severityIcons = map[notify.Severity]string{notify.Warning: "🟠 ", notify.Critical: "🔴 "}

// object is a JSON object.
type object = map[string]any

// encodeSlack returns a message for a Slack incoming webhook. Rich text elements are displayed verbatim. The field text is the fallback for
// push notifications.
func encodeSlack(n *fsm.Notification) ([]byte, error) {
	t, err := newChatMessage(n)
	if err != nil {
		return nil, err
	}
	title := severityIcons[t.severity] + t.title
	elements := []object{{"type": "text", "text": title, "style": object{"bold": true}}}
	var sections []object
	if t.table != nil {
		table := []object{{"type": "text", "text": strings.Join(t.table, "\n")}}
		sections = []object{{"type": "rich_text_section", "elements": elements}, {"type": "rich_text_preformatted", "elements": table}}
		elements = nil
	}
	for _, line := range t.lines {
		if len(elements) > 0 {
			line = "\n" + line
		}
		elements = append(elements, object{"type": "text", "text": line})
	}
	if t.link != "" {
		elements = append(elements, object{"type": "text", "text": "\n"}, object{"type": "link", "url": t.link, "text": linkLabel})
	}
	return json.Marshal(object{
		"text":   strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(title),
		"mrkdwn": false,
		"blocks": []object{{"type": "rich_text", "elements": append(sections, object{"type": "rich_text_section", "elements": elements})}},
	})
}

// encodeTeams returns an Adaptive Card in the envelope that Teams Workflows expect. TextRun elements do not interpret Markdown, unlike
// TextBlock and FactSet.
func encodeTeams(n *fsm.Notification) ([]byte, error) {
	t, err := newChatMessage(n)
	if err != nil {
		return nil, err
	}
	run := func(run object) object { return object{"type": "RichTextBlock", "inlines": []object{run}} }
	body := []object{run(object{"type": "TextRun", "text": severityIcons[t.severity] + t.title, "weight": "Bolder"})}
	for _, line := range t.table { // Teams collapses ordinary spaces
		block := run(object{"type": "TextRun", "text": strings.ReplaceAll(line, " ", "\u00a0"), "fontType": "Monospace"})
		block["spacing"] = "None"
		body = append(body, block)
	}
	for _, line := range t.lines {
		block := run(object{"type": "TextRun", "text": line})
		block["spacing"] = "Small"
		body = append(body, block)
	}
	card := object{"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.4", "body": body}
	if t.link != "" {
		card["actions"] = []object{{"type": "Action.OpenUrl", "title": linkLabel, "url": t.link}}
	}
	return json.Marshal(object{
		"type":        "message",
		"attachments": []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}},
	})
}
