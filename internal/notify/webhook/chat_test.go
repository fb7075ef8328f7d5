package webhook_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/internal/notify/webhook"
)

// deliveredBody returns the body that a receiver with a format gets.
func deliveredBody(t *testing.T, format string, n *fsm.Notification) string {
	t.Helper()
	var body []byte
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get(webhook.HeaderSignature) == "" {
			body, _ = io.ReadAll(r.Body)
		}
	}))
	defer server.Close()
	registry, err := webhook.Parse(fmt.Appendf(nil, "releases: {url: %q, format: %s}\n", server.URL, format))
	require.NoError(t, err)
	require.NoError(t, registry.Deliver(t.Context(), n))
	return string(body)
}

func changeNotification(kind, subject, data string) *fsm.Notification {
	return &fsm.Notification{ID: "e.7", To: "releases", Kind: kind, Tenant: "default", Environment: "production", Subject: subject,
		Actor: model.Actor{Kind: "user", ID: "ada@example.com"}, Data: []byte(data)}
}

func TestChat_FormatsMessages(t *testing.T) {
	killed := changeNotification("flag.killed", "flag/checkout",
		`{"severity":"critical","count":1,"changes":[{"type":"flag.killed","subject":"flag/checkout","reason":"errors rise"}]}`)
	require.JSONEq(
		t,
		`{"text":"🔴 Flag checkout killed in production","mrkdwn":false,"blocks":[{"type":"rich_text","elements":[{"type":"rich_text_section","elements":[
		{"type":"text","text":"🔴 Flag checkout killed in production","style":{"bold":true}},{"type":"text","text":"\nBy ada@example.com: errors rise"}]}]}]}`,
		deliveredBody(t, "slack", killed),
	)
	require.JSONEq(t, `{"type":"message","attachments":[{"contentType":"application/vnd.microsoft.card.adaptive","content":{
		"$schema":"http://adaptivecards.io/schemas/adaptive-card.json","type":"AdaptiveCard","version":"1.4","body":[
		{"type":"RichTextBlock","inlines":[{"type":"TextRun","text":"🔴 Flag checkout killed in production","weight":"Bolder"}]},
		{"type":"RichTextBlock","spacing":"Small","inlines":[{"type":"TextRun","text":"By ada@example.com: errors rise"}]}]}}]}`,
		deliveredBody(t, "teams", killed))

	ofAcme := func(kind, subject, env string) *fsm.Notification {
		n := changeNotification(kind, subject, `{"count":1,"changes":[]}`)
		n.Tenant, n.Environment = "acme", env
		return n
	}
	for _, x := range []struct {
		notification *fsm.Notification
		message      []string
	}{
		{ofAcme("tenant.deleted", "tenant/acme", ""), []string{`Tenant acme deleted"`}},
		{ofAcme("token.created", "token/t1", ""), []string{"Token t1 created in tenant acme"}},
		{ofAcme("flag.killed", "flag/a", "dev"), []string{"Flag a killed in dev of acme"}},
		{
			changeNotification("rollout.paused", "rollout/checkout-42",
				`{"rollout":"checkout-42","flag":"new-checkout","step":3,"steps":5,"weight":12.5,"phase":"paused","reason":"inconclusive","needsHuman":true}`),
			[]string{
				"🟠 Rollout checkout-42 paused in production", "Flag new-checkout, now at 12.5 %",
				"An operator needs to act.", "By ada@example.com: inconclusive",
			},
		},
		{
			changeNotification("changes", "environment/production",
				`{"severity":"warning","count":31,"changes":[{"type":"flag.deleted","subject":"flag/a"},{"type":"flag.created","subject":"flag/b"}]}`),
			[]string{"🟠 31 changes in production", "• Flag a deleted", "• Flag b created", "• and 29 more"},
		},
		{
			changeNotification("promotion.executed", "change/p-7",
				`{"count":1,"changes":[{"type":"promotion.executed","subject":"change/p-7"}]}`),
			[]string{"Promotion p-7 executed in production"},
		},
		{changeNotification("environment.frozen", "environment/production", `{"count":1,"changes":[]}`),
			[]string{"🟠 Environment production frozen"}},
	} {
		for _, format := range []string{"slack", "teams"} {
			got := deliveredBody(t, format, x.notification)
			for _, words := range x.message {
				require.Contains(t, got, words)
			}
		}
	}
}

// Otherwise the author of a reason could mention a whole channel, disguise a link or forge lines.
func TestChat_EscapesUserText(t *testing.T) {
	n := changeNotification("flag.killed", "flag/checkout",
		`{"count":1,"changes":[{"type":"flag.killed","subject":"flag/checkout","reason":"<!channel> [a](http://b)\n*bold* \u202eevil"}]}`)
	n.Environment = "<!here>"
	require.Contains(t, deliveredBody(t, "slack", n),
		`{"text":"\nBy ada@example.com: \u003c!channel\u003e [a](http://b) *bold* evil","type":"text"}`)
	require.Contains(t, deliveredBody(t, "slack", n), `"text":"🔴 Flag checkout killed in \u0026lt;!here\u0026gt;"`)
	require.Contains(t, deliveredBody(t, "teams", n),
		`{"text":"By ada@example.com: \u003c!channel\u003e [a](http://b) *bold* evil","type":"TextRun"}`)
}

func TestListeners_AppliesFilters(t *testing.T) {
	kill := &notify.Event{
		Type: "flag.killed", Tenant: "acme", Environment: "production", Tags: func() []string { return []string{"payments", "web"} },
	}
	order := &notify.Event{Type: "environment.reordered", Tenant: "acme", Tags: func() []string { return nil }}
	for settings, hears := range map[string][2]bool{
		`events: ["*"]`:                                       {true, true},
		`events: [flag.*]`:                                    {true, false},
		`events: ["*.killed", "environment.*"]`:               {true, true},
		`events: [flag.created]`:                              {false, false},
		`events: ["*"], environments: [prod*]`:                {true, false},
		`events: ["*"], environments: [staging]`:              {false, false},
		`events: ["*"], tags: [web]`:                          {true, false},
		`events: ["*"], tags: [search]`:                       {false, false},
		`events: ["*"], severity: warning`:                    {true, false},
		`events: ["*"], severity: info`:                       {true, true},
		`events: ["*"], tenants: [acme]`:                      {true, true},
		`events: ["*"], tenants: [other]`:                     {false, false},
		`tenants: [acme]`:                                     {false, false},
		`events: ["*"], severity: critical, tags: [payments]`: {true, false},
	} {
		registry, err := webhook.Parse([]byte(`a: {url: "https://x.example/", format: slack, ` + settings + `}`))
		require.NoError(t, err, settings)
		require.Equal(t, hears, [2]bool{registry.Listeners(kill) != nil, registry.Listeners(order) != nil}, settings)
		require.Equal(t, settings != `tenants: [acme]`, registry.Listens())
	}
	for settings, words := range map[string]string{
		`events: [flag.kiled]`: "flag.kiled", `events: [flags.killed]`: "flags.killed",
		`events: [killed]`: "killed", `events: [""]`: "no event",
		`severity: warning`: "set events", `events: ["*"], severity: high`: "info, warning, critical",
	} {
		_, err := webhook.Parse([]byte(`a: {url: "https://x.example/", format: slack, ` + settings + `}`))
		require.ErrorContains(t, err, words)
	}
	_, err := webhook.Parse([]byte(`a: {url: "https://x.example/", format: discord}`))
	require.ErrorContains(t, err, "json, slack, teams")
}

// A name that the state machine rejects would block all subscribers. A receiver without events is used only if a plan can name it.
func TestParse_SubscriberNameMustBeKey(t *testing.T) {
	names := map[string]bool{
		"on-call": true, "On.Call_2": true, "On Call Team": false, "-a": false, "": false, "é": false, strings.Repeat("a", 129): false,
	}
	for name, good := range names {
		for events, rejected := range map[string]bool{"": false, `, events: ["*"]`: !good} {
			_, err := webhook.Parse(fmt.Appendf(nil, `%q: {url: "https://x.example/", format: slack%s}`, name, events))
			if rejected {
				require.ErrorContains(t, err, fmt.Sprintf("receiver %q: the name of a receiver with events", name))
			} else {
				require.NoError(t, err, name)
			}
		}
	}
}

// A pattern that matches nothing is rejected, because its receiver would get no notifications. All event types in the manual are known.
func TestParse_ValidatesEventPatterns(t *testing.T) {
	validPatterns := []string{
		"*", "*.*", "flag.*", "*.frozen", "rollout.paused", "rollout.no-data", "rollout.caught_up",
		"rollout.kill-all", "route.*", "route.created",
		"route.changed", "route.deleted", "segment.changed", "flag.created", "flag.restored",
		"environment.deleted", "environment.changed_in_emergency", "cluster.unfrozen",
		"change.overridden", "change.failed", "change.sent_back", "promotion.executed",
		"promotion.rollback_requested", "review.approved", "experiment.shipped",
		"schedule.moved", "metric.created", "token.revoked", "tenant.created",
	}
	for _, pattern := range validPatterns {
		require.True(t, notify.KnownEvent(pattern), pattern)
	}
	invalidPatterns := []string{
		"", "rollout.paussed", "rollout.pause", "rollout.killed", "route.killed", "routes.*",
		"flag.executed", "session.*", "person.*", "batch.*", "*.kill", "killed",
	}
	for _, pattern := range invalidPatterns {
		require.False(t, notify.KnownEvent(pattern), pattern)
	}
}

func TestServes_RestrictsTenants(t *testing.T) {
	registry, err := webhook.Parse([]byte(`releases: {url: "https://x.example/", format: slack, tenants: [acme]}`))
	require.NoError(t, err)
	require.True(t, registry.Serves("releases", "acme"))
	require.False(t, registry.Serves("releases", "default"))
	require.ErrorIs(t, registry.Deliver(t.Context(), pausedNotification()), notify.ErrRejected)
}

func TestChat_ShowsSummaryTitleAndLink(t *testing.T) {
	opened := changeNotification("change.opened", "change/01a2", `{"url":"https://h.example/ui/?review=01a2","title":"Pilot <!channel>",
		"summary":"\u0060[a](http://b)\u0060 gets \u0060<!channel>\u0060.","diff":["flag f: name a → *b*\nBy root"],"moreDiff":true,"count":1,
		"changes":[{"type":"change.opened","subject":"change/01a2"}]}`)
	require.JSONEq(t,
		`{"text":"Change “Pilot &lt;!channel&gt;” opened in production","mrkdwn":false,"blocks":[{"type":"rich_text","elements":[
		{"type":"rich_text_section","elements":[{"type":"text","text":"Change “Pilot <!channel>” opened in production","style":{"bold":true}},
		{"type":"text","text":"\n\u0060[a](http://b)\u0060 gets \u0060<!channel>\u0060."},{"type":"text","text":"\nflag f: name a → *b* By root"},
		{"type":"text","text":"\nThe diff has more lines."},{"type":"text","text":"\nBy ada@example.com"},{"type":"text","text":"\n"},
		{"type":"link","url":"https://h.example/ui/?review=01a2","text":"Open in hoist"}]}]}]}`, deliveredBody(t, "slack", opened))
	teams := deliveredBody(t, "teams", opened)
	require.Contains(t, teams, `"actions":[{"title":"Open in hoist","type":"Action.OpenUrl","url":"https://h.example/ui/?review=01a2"}]`)
	require.Contains(t, teams, `{"text":"flag f: name a → *b* By root","type":"TextRun"}`)

	rolledBack := deliveredBody(t,
		"slack", changeNotification("rollout.rolled_back", "rollout/r", `{"summary":"errors was 20 %.","why":"failureLimit"}`))
	require.Contains(t, rolledBack, "errors was 20 %.")
	require.NotContains(t, rolledBack, "failureLimit")
	require.Contains(t, deliveredBody(t, "slack", changeNotification("schedule.moved", "flag/sale", `{}`)),
		"Schedule of flag sale moved in production")
}

func TestChat_ShowsSeveralRowsAsTable(t *testing.T) {
	n := changeNotification("segment.changed", "segment/beta", `{"summary":"as sentences","notes":["The effect is partial."],"count":1,
		"changes":[{"type":"segment.changed","subject":"segment/beta"}],"rows":[
		{"flag":"checkout","who":"\u0060<!here>\u0060","before":"on","after":"off"},{"flag":"search","who":"everyone","after":"on"}]}`)
	slack := deliveredBody(t, "slack", n)
	require.Contains(t, slack, `{"elements":[{"text":"Flag      Who       Before               After\n`+
		`checkout  \u003c!here\u003e   on                   off\n`+
		`search    everyone  depends on the user  on","type":"text"}],"type":"rich_text_preformatted"},`+
		`{"elements":[{"text":"The effect is partial."`)
	require.NotContains(t, slack, "as sentences")
	require.Equal(t, 3, strings.Count(deliveredBody(t, "teams", n), `"fontType":"Monospace"`))
}

func TestChat_GetsOneMessageForEachOutcome(t *testing.T) {
	for _, format := range []string{"slack", "teams"} {
		require.Empty(t, deliveredBody(t, format, changeNotification("rollout.holding", "rollout/a-7", `{"move":"advance"}`)))
		require.NotEmpty(t, deliveredBody(t, format, changeNotification("rollout.holding", "rollout/a-7", `{"move":"promote"}`)))
		require.Empty(t, deliveredBody(t, format, changeNotification("guard.started", "guard/7", `{}`)))
		require.Empty(t, deliveredBody(t, format, changeNotification("guard.already-failing", "guard/7", `{}`)))
		require.Empty(t, deliveredBody(t, format, changeNotification("guard.inconclusive", "guard/7", `{"followUp":true}`)))
		require.NotEmpty(t, deliveredBody(t, format, changeNotification("guard.inconclusive", "guard/7", `{}`)))
		require.NotEmpty(t, deliveredBody(t, format, changeNotification("guard.failed", "guard/7", `{}`)))
	}
}

func TestRegistry_IsChatFollowsTheFormat(t *testing.T) {
	registry, err := webhook.Parse([]byte(`{ci: {url: "http://a.test", secret_env: PATH}, room: {url: "http://a.test", format: teams}}`))
	require.NoError(t, err)
	require.True(t, registry.IsChat("room"))
	require.False(t, registry.IsChat("ci"))
}
