// Package operations implements each operation of the management API once. The Connect services (package service) and the REST routes
// (package restapi) decode a request, call an operation and encode its result.
//
// An operation owns its checks and its command, and package warnings examines the result. Every write goes through writer.write, which
// deduplicates retries by request
// ID, validates the command and proposes it to the log. The writer is private, so a protocol cannot build a write of its own.
package operations

import (
	"context"
	"log/slog"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/peers"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/internal/warnings"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/signon"
	"github.com/hoistflags/hoist/transport/source"
)

// Config holds the dependencies of the operations.
type Config struct {
	Store    *fsm.Store
	Node     source.Node   // accepts proposals
	Source   source.Source // reports the age of the state and waits for revisions
	Auth     *auth.Authenticator
	Peers    peers.Cluster      // queries all servers; may be nil
	Clients  *clients.Directory // the clients of all servers and edges
	Usage    *usage.Store       // the evaluation counts of all servers
	Memory   *limit.Memory
	Logger   *slog.Logger
	Previews Previewer
	Events   EventRecorder

	Ledger        Ledger         // nil: the audit log is limited to the recent events in the state
	RolloutLedger Ledger         // nil: rollout history is limited to what the state holds
	Calendars     Calendars      // nil: schedules cannot be created
	Plans         Plans          // nil: rollouts cannot be started
	Analyzer      Analyzer       // nil: experiments have no results
	Notifications Notifications  // nil: notification targets cannot be created
	SignOn        *signon.Config // nil: single sign-on is off
}

// Operations holds the operations of one server, by resource.
type Operations struct {
	*Reader
	Audit         *AuditLog
	Changes       Changes
	Delivery      Delivery
	Environments  Environments
	Events        EventRecorder
	Experiments   Experiments
	Guards        Guards
	History       History
	Items         Items
	Manifests     Manifests
	Members       Members
	Notifications NotificationTargets
	Rollouts      Rollouts
	Routes        Routes
	Schedules     Schedules
	Sessions      Sessions
	Templates     Templates
	Tenants       Tenants
	Tokens        Tokens
	Triggers      Triggers
	Usage         Usage
}

// New returns the operations of a server.
func New(cfg Config) *Operations {
	r := &Reader{store: cfg.Store, source: cfg.Source, auth: cfg.Auth, usage: cfg.Usage, memory: cfg.Memory}
	w := &writer{Reader: r, node: cfg.Node, plans: cfg.Plans, analyzer: cfg.Analyzer, logger: cfg.Logger, previews: cfg.Previews,
		retries:   &mitigationRetries{cancels: map[retryKey]context.CancelFunc{}},
		directory: cfg.Clients, checker: &warnings.Checker{
			Impact:  &impact.Checker{Usage: cfg.Usage.List, Clients: cfg.Clients.Connected},
			Clients: cfg.Clients, Auth: cfg.Auth, Analyzer: cfg.Analyzer, DescribeProposal: DescribeProposal,
		}}
	audit := &AuditLog{ledger: cfg.Ledger, rollouts: cfg.RolloutLedger, verifying: make(Semaphore, 1), replays: make(Semaphore, 2)}
	targets := NotificationTargets{w, cfg.Notifications, &peers.Local{}}
	if cfg.Peers != nil {
		targets.peers = cfg.Peers
		cfg.Peers.HandleQuery(keysTopic, targets.serveKeyIDs)
	}
	return &Operations{
		Reader: r, Audit: audit, Events: cfg.Events, Notifications: targets,
		Changes:      Changes{w, cfg.Calendars},
		Delivery:     Delivery{r, cfg.Clients},
		Environments: Environments{w},
		Experiments:  Experiments{w},
		Guards:       Guards{w},
		History:      History{w, audit},
		Items:        Items{w, audit},
		Manifests:    Manifests{w, audit},
		Members:      Members{w, audit, cfg.SignOn},
		Rollouts:     Rollouts{w, cfg.RolloutLedger},
		Routes:       Routes{w},
		Schedules:    Schedules{w, cfg.Calendars},
		Sessions:     Sessions{w},
		Templates:    Templates{w},
		Tenants:      Tenants{w},
		Tokens:       Tokens{w},
		Triggers:     Triggers{w},
		Usage:        Usage{r},
	}
}

// Close ends the work that outlasts its requests.
func (o *Operations) Close() { o.Items.retries.close() }
