package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// Limits of notification targets.
const (
	maxNotificationTargets = 250 // per tenant
	maxFilterTerms         = 64
	maxCiphertext          = 4 << 10 // bytes
)

// NotificationTarget is a webhook receiver that a tenant manages through the API. It is immutable. Its notifications are queued in the
// outbox under Queue and TestQueue.
type NotificationTarget struct {
	Tenant   string               `json:"tenant"`
	Key      string               `json:"key"`
	Settings NotificationSettings `json:"settings"`
	URL      Encrypted            `json:"url"`
	Secret   Encrypted            `json:"secret,omitzero"` // zero if requests are not signed

	Created        uint64      `json:"created"`  // this and the next three fields are revisions
	Revision       uint64      `json:"revision"` // of the last edit; re-encryption is not an edit
	URLRevision    uint64      `json:"urlRevision"`
	SecretRevision uint64      `json:"secretRevision,omitzero"`
	UpdatedAt      int64       `json:"updatedAt"`
	UpdatedBy      model.Actor `json:"updatedBy"`

	URLSetBy    model.Actor `json:"urlSetBy,omitzero"` // this and the next field are zero before stateversion.TargetAuthors; see Authors
	SecretSetBy model.Actor `json:"secretSetBy,omitzero"`
}

// Authors returns who last set the URL and the secret. An author is zero if there is no such value, or if a cluster before state version 5
// set the value and then edited another field.
func (t *NotificationTarget) Authors() (url, secret model.Actor) {
	url, secret = t.URLSetBy, t.SecretSetBy
	if t.URLRevision == t.Revision {
		url = t.UpdatedBy
	}
	if t.SecretRevision == t.Revision {
		secret = t.UpdatedBy
	}
	return url, secret
}

// NotificationSettings are the readable settings of a target. An event must pass every filter that is not empty. The API validates the
// formats, event types and severities, because later releases add to them.
type NotificationSettings struct {
	Format       string   `json:"format"` // json, slack or teams.
	Description  string   `json:"description,omitempty"`
	Events       []string `json:"events,omitempty"`       // Event types or patterns, such as flag.killed or rollout.*.
	Environments []string `json:"environments,omitempty"` // Environment keys or patterns, such as prod*.
	Owners       []string `json:"owners,omitempty"`       // The event must concern a flag or segment that has one of these owners.
	Severity     string   `json:"severity,omitempty"`     // The minimum severity: info, warning or critical.
}

// Encrypted is a value that the API has encrypted. The state machine has no key, and treats it as opaque.
type Encrypted struct {
	KeyID string `json:"keyId"`
	Data  string `json:"data"`
}

// testQueueSuffix distinguishes a target's queue of test notifications.
const testQueueSuffix = "/test"

// Queue returns the name of the target's Receiver, TENANT/KEY. The receivers of webhooks_file have no slash in their names.
func (t *NotificationTarget) Queue() string { return t.Tenant + "/" + t.Key }

// TestQueue returns the name of the Receiver of the target's tests. They have their own queue, so that they do not wait behind a
// notification that keeps failing.
func (t *NotificationTarget) TestQueue() string { return t.Queue() + testQueueSuffix }

func isTargetQueue(name string) bool { return strings.Contains(name, "/") }

// checkQueueName validates the name of a receiver or of a target's queue.
func checkQueueName(field, name string) evaluator.Problems {
	tenant, key, ok := strings.Cut(name, "/")
	if !ok {
		return checkKey(field, name)
	}
	return append(checkKey(field, tenant), checkKey(field, strings.TrimSuffix(key, testQueueSuffix))...)
}

func (s *NotificationSettings) check() evaluator.Problems {
	problems := slices.Concat(checkKey("/settings/format", s.Format), checkText("/settings/description", s.Description, maxReason),
		checkText("/settings/severity", s.Severity, maxName))
	return slices.Concat(problems, checkFilter("/settings/events", s.Events), checkFilter("/settings/environments", s.Environments),
		checkFilter("/settings/owners", s.Owners))
}

func checkFilter(field string, terms []string) (problems evaluator.Problems) {
	if len(terms) > maxFilterTerms {
		return problem(field, "notification.filter", textf("a filter has at most %d entries", maxFilterTerms))
	}
	for i, term := range terms {
		at := fmt.Sprintf("%s/%d", field, i)
		if term == "" || term != strings.TrimSpace(term) {
			problems = append(problems, problem(at, "notification.filter", textf("must not be empty, or begin or end with a space"))...)
		}
		problems = append(problems, checkText(at, term, maxName)...)
	}
	return problems
}

func (e Encrypted) check(field string) evaluator.Problems {
	if e.Data == "" {
		return problem(field, "command.required", textf("an encrypted value is required"))
	}
	return append(checkKey(field, e.KeyID), checkText(field, e.Data, maxCiphertext)...)
}

// notificationTable holds the targets of all tenants, sorted by tenant and key. It is embedded in State, and its slice is never modified.
type notificationTable struct{ notificationTargets []*NotificationTarget }

func (n *notificationTable) targetAt(tenant, key string) (int, bool) {
	return slices.BinarySearchFunc(n.notificationTargets, key, func(t *NotificationTarget, key string) int {
		return cmp.Or(cmp.Compare(t.Tenant, tenant), cmp.Compare(t.Key, key))
	})
}

// NotificationTarget returns a tenant's target.
func (n *notificationTable) NotificationTarget(tenant, key string) (*NotificationTarget, bool) {
	at, ok := n.targetAt(tenant, key)
	if !ok {
		return nil, false
	}
	return n.notificationTargets[at], true
}

// NotificationTargets returns a tenant's targets, sorted by key. The slice is shared and must not be modified.
func (n *notificationTable) NotificationTargets(tenant string) []*NotificationTarget {
	from, _ := n.targetAt(tenant, "")
	to, _ := n.targetAt(tenant, "\xff")
	return n.notificationTargets[from:to:to]
}

// AllNotificationTargets returns the targets of all tenants, sorted by tenant and key. The slice is shared and must not be modified.
func (n *notificationTable) AllNotificationTargets() []*NotificationTarget {
	return slices.Clip(n.notificationTargets)
}

// TargetOfQueue returns the target that owns the Receiver with the given name. It returns false for a receiver of webhooks_file.
func (n *notificationTable) TargetOfQueue(name string) (*NotificationTarget, bool) {
	tenant, key, _ := strings.Cut(name, "/")
	return n.NotificationTarget(tenant, strings.TrimSuffix(key, testQueueSuffix))
}

// putNotificationTarget adds or replaces a target and updates the state hash.
func (s *State) putNotificationTarget(t *NotificationTarget) {
	list := slices.Clone(s.notificationTargets)
	if at, ok := s.targetAt(t.Tenant, t.Key); ok {
		s.restSum.remove(notificationTargetLeaf(list[at]))
		list[at] = t
	} else {
		list = slices.Insert(list, at, t)
	}
	s.restSum.add(notificationTargetLeaf(t))
	s.notificationTargets = list
}

// dropNotificationTarget removes a stored target and its queues.
func (s *State) dropNotificationTarget(t *NotificationTarget) {
	at, _ := s.targetAt(t.Tenant, t.Key)
	s.notificationTargets = slices.Delete(slices.Clone(s.notificationTargets), at, at+1)
	s.restSum.remove(notificationTargetLeaf(t))
	s.outbox.remove(t.Queue(), &s.restSum)
	s.outbox.remove(t.TestQueue(), &s.restSum)
}

func (t *NotificationTarget) digest() digest { return digestOf(mustEncode(t)) }

func notificationTargetLeaf(t *NotificationTarget) hashSum {
	return newLeaf(leafNotificationTarget, t.Tenant, t.Key).sumWithJSON(t)
}

func (n *notificationTable) saveNotificationTargets(w *snapshotWriter) {
	for _, t := range n.notificationTargets {
		w.writeBytes(mustEncode(t)).endRecord(recordNotificationTarget)
	}
}

func (l *snapshotLoader) loadNotificationTarget(r *recordReader) error {
	t := &NotificationTarget{}
	if err := json.Unmarshal(r.Bytes(), t, json.RejectUnknownMembers(true)); err != nil {
		return fmt.Errorf("invalid notification target record: %w", err)
	}
	s := l.state
	if at, _ := s.targetAt(t.Tenant, t.Key); at < len(s.notificationTargets) {
		return fmt.Errorf("notification target %q is out of order", t.Queue())
	}
	s.notificationTargets = append(s.notificationTargets, t)
	s.restSum.add(notificationTargetLeaf(t))
	return nil
}
