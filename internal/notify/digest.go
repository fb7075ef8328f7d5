package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/cleanup"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/proposal"
)

// EventStale is the type of the weekly digest of one owner's stale flags in one environment. A target gets it only if its events name this
// type without a wildcard.
const EventStale = "flag.stale"

const (
	week           = 7 * 24 * time.Hour
	digestHour     = 8 * time.Hour // after Monday's midnight in UTC
	maxListedFlags = 20
	ownerSubject   = "owner/"
)

// Digest is the Data of a notification of the type EventStale.
type Digest struct {
	Owner string      `json:"owner,omitempty"`
	Count int         `json:"count"`
	Flags []StaleFlag `json:"flags"` // the 20 that have been stale for longest
}

// StaleFlag is one flag of a Digest.
type StaleFlag struct {
	Key     string `json:"key"`
	Verdict string `json:"verdict"`
	Why     string `json:"why"`
}

// staleFinder is an optional interface of Config.Clients.
type staleFinder interface {
	// StaleVerdicts returns the stale flags of an environment, oldest first. It queries all servers for their usage counts.
	StaleVerdicts(ctx context.Context, state *fsm.State, env *fsm.Environment) []cleanup.Verdict
}

// digester queues the weekly digests. The state records which targets have theirs, so a new leader repeats at most a part of one digest.
type digester struct {
	*outbox
	building chan []targetDigest // set while a goroutine builds digests
	pending  []targetDigest      // built, and not queued yet
}

// targetDigest holds the notifications of one target.
type targetDigest struct {
	target        *fsm.NotificationTarget
	notifications []fsm.AddressedNotification
}

// runPass builds the digests that are due, and proposes one log entry of them. It returns when to run again.
func (d *digester) runPass(now time.Time, state *fsm.State) time.Time {
	select {
	case d.pending = <-d.building:
		d.building = nil
	default:
	}
	weekBegan := now.Add(-digestHour).Truncate(week).Add(digestHour) // the zero time is a Monday
	d.pending = slices.DeleteFunc(d.pending, func(x targetDigest) bool {
		current, _ := state.TargetOfQueue(x.target.Queue())
		return current != x.target || !isDigestDue(state, current, weekBegan) // an edited target gets a digest by its new filters
	})
	if len(d.pending) > 0 {
		return d.proposeNext(now, state)
	}
	finder, ok := d.Clients.(staleFinder)
	due := slices.DeleteFunc(slices.Clone(state.AllNotificationTargets()), func(t *fsm.NotificationTarget) bool {
		return !isDigestDue(state, t, weekBegan)
	})
	if ok && len(due) > 0 && d.building == nil {
		built := make(chan []targetDigest, 1)
		d.building = built
		d.working.Go(func() {
			built <- buildDigests(d.ctx, finder, state, due)
			d.Wake()
		})
	}
	return weekBegan.Add(week)
}

func isDigestDue(state *fsm.State, t *fsm.NotificationTarget, weekBegan time.Time) bool {
	if !slices.Contains(t.Settings.Events, EventStale) {
		return false
	}
	r, ok := state.Receiver(t.Queue())
	return !ok || r.DigestAt < weekBegan.UnixMilli()
}

// proposeNext proposes as much of the first pending digest as fits into a log entry.
func (d *digester) proposeNext(now time.Time, state *fsm.State) time.Time {
	first := &d.pending[0]
	count, bytes := 0, 0
	for ; count < len(first.notifications); count++ {
		bytes += estimateNotificationBytes(first.notifications[count : count+1])
		if count > 0 && bytes > proposal.MaxPayloadBytes {
			break
		}
	}
	c := fsm.EnqueueNotifications{From: state.NextToNotify(), Next: state.NextToNotify(), Notifications: first.notifications[:count]}
	if count == len(first.notifications) {
		c.Digest = first.target.Queue()
	}
	if err := d.Propose(c); err != nil {
		if !proposal.IsExpectedRejection(err) {
			d.Logger.Warn("a digest of stale flags could not be queued; trying again", "error", err)
		}
		return now.Add(proposal.RetryDelay)
	}
	first.notifications = first.notifications[count:]
	return now
}

func buildDigests(ctx context.Context, finder staleFinder, state *fsm.State, targets []*fsm.NotificationTarget) (digests []targetDigest) {
	byEnvironment := map[*fsm.Environment]map[string]*Digest{} // several targets can share one
	for _, t := range targets {
		digest := targetDigest{target: t}
		for _, env := range state.Environments(t.Tenant) {
			event := &Event{Type: EventStale, Environment: env.Key()}
			if !subscribes(&t.Settings, event, func() []string { return t.Settings.Owners }) {
				continue
			}
			if byEnvironment[env] == nil {
				byEnvironment[env] = groupByOwner(finder.StaleVerdicts(ctx, state, env))
			}
			for _, owner := range slices.Sorted(maps.Keys(byEnvironment[env])) {
				if subscribes(&t.Settings, event, func() []string { return []string{owner} }) {
					digest.notifications = append(
						digest.notifications,
						fsm.AddressedNotification{
							To:           []string{t.Queue()},
							Notification: newDigestNotification(env, byEnvironment[env][owner]),
						},
					)
				}
			}
		}
		digests = append(digests, digest)
	}
	return digests
}

func groupByOwner(verdicts []cleanup.Verdict) map[string]*Digest {
	digests := map[string]*Digest{}
	for _, v := range verdicts {
		digest := digests[v.Flag.Owner]
		if digest == nil {
			digest = &Digest{Owner: v.Flag.Owner}
			digests[v.Flag.Owner] = digest
		}
		digest.Count++
		if len(digest.Flags) < maxListedFlags {
			digest.Flags = append(digest.Flags, StaleFlag{v.Flag.Key, string(v.Status), safetext.Clip(strings.Join(v.Reasons, "; "))})
		}
	}
	return digests
}

func newDigestNotification(env *fsm.Environment, digest *Digest) fsm.Notification {
	data, err := json.Marshal(digest)
	if err != nil {
		panic(fmt.Sprintf("notify: cannot encode a digest: %v", err))
	}
	subject := ownerSubject + digest.Owner
	if digest.Owner == "" {
		subject = string(model.ObjectEnvironment) + "/" + env.Key()
	}
	return fsm.Notification{
		Kind: EventStale, Tenant: env.Tenant(), Environment: env.Key(), Subject: subject, Data: data,
		Actor: model.Actor{Kind: model.ActorSystem},
	}
}
