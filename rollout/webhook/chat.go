package webhook

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"unicode"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/rollout"
)

const formatJSON = "json"

// formats make the body of a notice.
var formats = map[string]func(*fsm.Notice) ([]byte, error){formatJSON: Body, "slack": slack, "teams": teams}

// told is a notice in words: what people read in a chat. Its texts come from users and stay texts: both formats have a form for texts in
// which nothing is a link, a mention or markup.
type told struct {
	severity rollout.Severity
	title    string
	lines    []string
}

// inWords reads the notice of a rollout or of any other change.
func inWords(n *fsm.Notice) (told, error) {
	t := told{severity: rollout.SeverityOf(n.Kind), title: sentence(n.Kind, n.Subject)}
	var data struct {
		rollout.News
		Flag, Reason, Why string
		Weight            json.Number
		NeedsHuman        bool
	}
	if len(n.Data) > 0 {
		if err := json.Unmarshal(n.Data, &data); err != nil {
			return t, fmt.Errorf("notice %s: %w", n.ID, err)
		}
	}
	reason := cmp.Or(fsm.Reword(data.Why), data.Reason)
	if data.Flag != "" {
		t.lines = append(t.lines, fmt.Sprintf("Flag %s, now at %s %%", data.Flag, data.Weight))
	}
	if data.NeedsHuman {
		t.lines = append(t.lines, "It waits for a person.")
	}
	for _, c := range data.Changes {
		t.severity = max(t.severity, rollout.SeverityOf(c.Type))
		if len(data.Changes) > 1 {
			t.lines = append(t.lines, "• "+sentence(c.Type, c.Subject))
		}
		reason = cmp.Or(reason, c.Reason)
	}
	if n.Kind == "changes" {
		t.title = fmt.Sprintf("%d changes", data.Count)
		if data.More {
			t.title = "More than " + t.title
		}
	}
	if rest := data.Count - len(data.Changes); rest > 0 {
		t.lines = append(t.lines, fmt.Sprintf("• and %d more", rest))
	}
	noun, _, _ := strings.Cut(n.Kind, ".")
	tenant := " in tenant "
	if n.Environment != "" && noun != string(fsm.ObjectEnvironment) {
		t.title, tenant = t.title+" in "+n.Environment, " of "
	}
	if n.Tenant != fsm.DefaultTenant && n.Tenant != "" && (noun != string(fsm.ObjectTenant) || n.Subject != noun+"/"+n.Tenant) {
		t.title += tenant + n.Tenant
	}
	by := "hoist"
	if n.Actor.Kind != fsm.ActorSystem && n.Actor.ID != "" {
		by = n.Actor.ID
	}
	t.lines = append(t.lines, strings.TrimSuffix("By "+by+": "+reason, ": "))
	t.title = visible(t.title)
	for i := range t.lines {
		t.lines[i] = visible(t.lines[i])
	}
	return t, nil
}

// sentence says a type and a subject as people do: "Flag checkout killed" of flag.killed and flag/checkout.
func sentence(eventType, subject string) string {
	noun, what, _ := strings.Cut(eventType, ".")
	kind, key, _ := strings.Cut(subject, "/")
	what = strings.NewReplacer("_", " ", "-", " ").Replace(what)
	if kind == noun || noun == "promotion" || noun == "review" {
		return strings.ToUpper(noun[:1]) + noun[1:] + " " + key + " " + what
	}
	return strings.ToUpper(noun[:1]) + noun[1:] + " " + what
}

// visible keeps a text in its line and its direction.
func visible(text string) string {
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

// marks stand before titles.
var marks = map[rollout.Severity]string{rollout.Warning: "🟠 ", rollout.Critical: "🔴 "}

// object is one of JSON.
type object = map[string]any

// slack is a message for an incoming webhook. Elements of rich text are shown as they are. The text is for notifications.
func slack(n *fsm.Notice) ([]byte, error) {
	t, err := inWords(n)
	if err != nil {
		return nil, err
	}
	title := marks[t.severity] + t.title
	elements := []object{{"type": "text", "text": title, "style": object{"bold": true}}}
	for _, line := range t.lines {
		elements = append(elements, object{"type": "text", "text": "\n" + line})
	}
	return json.Marshal(object{
		"text":   strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(title),
		"mrkdwn": false,
		"blocks": []object{{"type": "rich_text", "elements": []object{{"type": "rich_text_section", "elements": elements}}}},
	})
}

// teams is an adaptive card in the envelope that Workflows take. Runs of text know no Markdown, unlike blocks and facts.
func teams(n *fsm.Notice) ([]byte, error) {
	t, err := inWords(n)
	if err != nil {
		return nil, err
	}
	run := func(run object) object { return object{"type": "RichTextBlock", "inlines": []object{run}} }
	body := []object{run(object{"type": "TextRun", "text": marks[t.severity] + t.title, "weight": "Bolder"})}
	for _, line := range t.lines {
		block := run(object{"type": "TextRun", "text": line})
		block["spacing"] = "Small"
		body = append(body, block)
	}
	card := object{"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.4", "body": body}
	return json.Marshal(object{"type": "message", "attachments": []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}}})
}
