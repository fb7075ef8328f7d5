package webhook

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
)

// receiver is one entry of the webhooks_file. Without Events it gets only the notifications of plans that name it.
type receiver struct {
	URL        string `yaml:"url"`
	SecretFile string `yaml:"secret_file"`
	SecretEnv  string `yaml:"secret_env"`
	Format     string `yaml:"format"` // empty: json

	Tenants []string `yaml:"tenants"` // tenants that may use the receiver; empty: all

	Events       []string `yaml:"events"`       // patterns such as flag.killed, flag.* or *
	Environments []string `yaml:"environments"` // patterns; empty: all events, including those without an environment
	// the event's flag must have one of these; empty: all events, including those without a flag
	Tags     []string `yaml:"tags"`
	Severity string   `yaml:"severity"` // minimum severity; empty: all
}

// signs reports whether requests are signed. Chat services ignore signatures and treat their URL as the secret.
func (r receiver) signs() bool { return r.SecretFile != "" || r.SecretEnv != "" }

func (r receiver) check(name string) error {
	at, err := url.Parse(r.URL)
	switch {
	case err != nil || at.Host == "" || at.Scheme != "http" && at.Scheme != "https":
		return errors.New("url must be an http or https address")
	case r.Format != "" && formats[r.Format] == nil:
		return checkFormat(r.Format)
	case r.SecretFile != "" && r.SecretEnv != "" || !r.signs() && (r.Format == "" || r.Format == formatJSON):
		return errors.New("set exactly one of secret_file and secret_env; an unsigned notification could be forged")
	case r.Severity != "" && !slices.Contains(notify.Severities, r.Severity):
		return checkSeverity(r.Severity)
	case len(r.Events) > 0 && !evaluator.ValidKey(name):
		// the state machine would reject the name, which would block the notifications of all receivers
		return errors.New(
			"the name of a receiver with events may have only letters, digits, '.', '_' and '-', must start with a letter or digit, and has at most 128 characters; rename it, such as on-call",
		)
	case len(r.Events) == 0 && (len(r.Environments) > 0 || len(r.Tags) > 0 || r.Severity != ""):
		return errors.New(`environments, tags and severity filter events: set events too, such as events: ["*"]`)
	}
	for _, pattern := range r.Events {
		if pattern == notify.EventStale {
			return fmt.Errorf("events: only a notification target gets %s; create one with hoist notification create", pattern)
		}
		if err := checkEvent(pattern); err != nil {
			return fmt.Errorf("events: %w", err)
		}
	}
	if r.signs() {
		_, err = r.secrets()
	}
	return err
}

// Serves reports whether a tenant may use a receiver.
func (reg *Registry) Serves(name, tenant string) bool {
	tenants := reg.receivers[name].Tenants
	return len(tenants) == 0 || slices.Contains(tenants, tenant)
}

// IsChat implements notify.ChatNotifier.
func (reg *Registry) IsChat(name string) bool {
	return cmp.Or(reg.receivers[name].Format, formatJSON) != formatJSON
}

// Listens reports whether any receiver subscribes to events.
func (reg *Registry) Listens() bool {
	for _, r := range reg.receivers {
		if len(r.Events) > 0 {
			return true
		}
	}
	return false
}

// Listeners returns the sorted names of the receivers that subscribe to an event.
func (reg *Registry) Listeners(e *notify.Event) (names []string) {
	for _, name := range reg.Names() {
		if reg.receivers[name].subscribesTo(e) {
			names = append(names, name)
		}
	}
	return names
}

// subscribesTo reports whether the event passes the receiver's filters. It checks tags last, because they require decoding the flag.
func (r receiver) subscribesTo(e *notify.Event) bool {
	return matches(r.Events, e.Type) &&
		(len(r.Tenants) == 0 || slices.Contains(r.Tenants, e.Tenant)) &&
		(len(r.Environments) == 0 || e.Environment != "" && matches(r.Environments, e.Environment)) &&
		int(notify.SeverityOf(e.Type)) >= slices.Index(notify.Severities, r.Severity) &&
		(len(r.Tags) == 0 || slices.ContainsFunc(e.Tags(), func(tag string) bool { return slices.Contains(r.Tags, tag) }))
}

func matches(patterns []string, text string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return pattern != "" && model.MatchKey(pattern, text) })
}
