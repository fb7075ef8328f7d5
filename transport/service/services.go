// Package service implements the hoist.v1 Connect services, and assembles the management API of a server. [Services.Connect] and
// [Services.Routes] list all services and REST routes.
//
// A handler decodes its message, calls an operation and encodes the result. The REST routes call the same operations, so both protocols
// accept the same input and return the same warnings. A read waits for the requested consistency and builds its response from one
// immutable state.
package service

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/cleanup"
	"github.com/hoistflags/hoist/internal/system/bootstrap"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/peers"
	"github.com/hoistflags/hoist/transport/internal/restapi"
	"github.com/hoistflags/hoist/transport/internal/tokenuse"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/signon"
	"github.com/hoistflags/hoist/transport/source"
)

// Config holds the dependencies of the services.
type Config struct {
	Store              *fsm.Store
	Node               source.Node   // accepts proposals
	Source             source.Source // reports the age of the state and waits for revisions
	Auth               *auth.Authenticator
	ServedEnvironments *source.ServedEnvironments // per-environment evaluation state
	Streams            *limit.Streams             // counts and limits open streams
	Peers              peers.Cluster              // queries all servers
	Clients            *clients.Directory         // the clients of all servers and edges
	Usage              *usage.Store               // the evaluation counts of all servers
	TokenUse           *tokenuse.Tracker          // nil: tokens are listed without their last use and claims
	Previews           Semaphore                  // shared with EvaluationService
	Admin              ClusterAdmin               // nil: ClusterService returns unimplemented
	Rollouts           Ledger                     // nil: rollout history is limited to what the state holds
	Ledger             Ledger                     // nil: the audit log is limited to the recent events in the state
	Calendars          Calendars                  // nil: schedules cannot be created
	Plans              Plans                      // nil: rollouts cannot be started
	Events             Events                     // nil: exposures and outcomes are not recorded
	Judge              Analyzer                   // nil: experiments have no results
	Memory             *limit.Memory              // nil: a separate memory budget
	Version            string                     // build version, for the cluster status

	Notifications Notifications     // nil: notification targets cannot be created
	Logger        *slog.Logger      // nil: nothing is logged
	SignOn        *signon.Config    // nil: single sign-on is off
	Bootstrap     *bootstrap.Secret // nil: the first token cannot be created
}

// Services provides the management API over Connect and REST.
type Services struct {
	cfg     Config
	handler handler
	ops     *operations.Operations
}

// New returns the services of a server.
func New(cfg Config) *Services {
	cfg.Memory = cmp.Or(cfg.Memory, limit.NewMemory())
	ops := operations.New(operations.Config{
		Store: cfg.Store, Node: cfg.Node, Source: cfg.Source, Auth: cfg.Auth, Peers: cfg.Peers, Clients: cfg.Clients, Usage: cfg.Usage,
		Memory: cfg.Memory, Logger: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
		Previews: operations.NewPreviewer(cfg.ServedEnvironments, cfg.Peers, cfg.Previews),
		Events:   operations.EventRecorder{ServedEnvironments: cfg.ServedEnvironments, Events: cfg.Events},
		Ledger:   cfg.Ledger, RolloutLedger: cfg.Rollouts, Calendars: cfg.Calendars, Plans: cfg.Plans,
		Analyzer: cfg.Judge, Notifications: cfg.Notifications, SignOn: cfg.SignOn,
	})
	return &Services{cfg, handler{ops.Reader, cfg.Auth, cfg.Store}, ops}
}

// Close ends the work that outlasts its requests.
func (s *Services) Close() { s.ops.Close() }

// StaleVerdicts returns the verdicts of an environment's stale flags.
func (s *Services) StaleVerdicts(ctx context.Context, state *fsm.State, env *fsm.Environment) []cleanup.Verdict {
	return s.ops.Items.StaleVerdicts(ctx, state, env)
}

// Mounted is the path and handler of a Connect service.
type Mounted struct {
	Path    string
	Handler http.Handler
	Streams []string // full names of the streaming procedures, which have no overall deadline
}

// newMounted wraps the results of a generated handler constructor.
func newMounted(path string, h http.Handler) Mounted {
	return Mounted{Path: path, Handler: h}
}

// withStreams returns a copy of m with its streaming procedures set.
func (m Mounted) withStreams(procedures ...string) Mounted {
	m.Streams = procedures
	return m
}

// maxManifestBody is the size limit of manifest and segment requests, in bytes.
const maxManifestBody = 64 << 20

// Connect returns the Connect services. A new service needs a line here, and an entry in auth.Procedures for each procedure.
func (s *Services) Connect(common ...connect.HandlerOption) []Mounted {
	common = append(slices.Clip(common), connect.WithInterceptors(connect.UnaryInterceptorFunc(hideUnknownEndDates)))
	large := append(slices.Clip(common), connect.WithReadMaxBytes(maxManifestBody))
	common = append(slices.Clip(common), connect.WithInterceptors(connect.UnaryInterceptorFunc(s.reserveForMessage)))
	h, ops := s.handler, s.ops
	cluster := clusterService{h, s.cfg.Admin, s.cfg.Version}
	uncompressed := append(slices.Clone(common), connect.WithCompressMinBytes(2*backupPart)) // a backup is compressed already
	return []Mounted{
		newMounted(hoistv1connect.NewFlagServiceHandler(s.Flags(), common...)),
		newMounted(s.withUploads(hoistv1connect.NewSegmentServiceHandler(segmentService{h, ops.Items}, large...))),
		newMounted(hoistv1connect.NewEnvironmentServiceHandler(environmentService{h, ops.Environments}, common...)),
		newMounted(hoistv1connect.NewTenantServiceHandler(tenantService{h, ops.Tenants}, common...)),
		newMounted(hoistv1connect.NewMemberServiceHandler(memberService{h, ops.Members}, common...)),
		newMounted(s.withUploads(hoistv1connect.NewManifestServiceHandler(manifestService{h, ops.Manifests}, large...))),
		newMounted(hoistv1connect.NewClusterServiceHandler(cluster, common...)),
		newMounted(hoistv1connect.NewBackupServiceHandler(backupService{cluster, s.cfg.Clients}, uncompressed...)).
			withStreams(hoistv1connect.BackupServiceBackupProcedure, hoistv1connect.BackupServiceRestoreProcedure),
		newMounted(hoistv1connect.NewAuditServiceHandler(auditService{h, ops.Audit}, common...)),
		newMounted(hoistv1connect.NewHistoryServiceHandler(historyService{h, ops.History}, common...)),
		newMounted(hoistv1connect.NewRolloutServiceHandler(rolloutService{h, ops.Rollouts, s.cfg.Streams}, common...)).
			withStreams(hoistv1connect.RolloutServiceWatchProcedure),
		newMounted(hoistv1connect.NewExperimentServiceHandler(experimentService{h, ops.Experiments, s.cfg.Streams}, common...)).
			withStreams(hoistv1connect.ExperimentServiceWatchProcedure),
		newMounted(hoistv1connect.NewTemplateServiceHandler(templateService{h, ops.Templates}, common...)),
		newMounted(hoistv1connect.NewNotificationServiceHandler(notificationService{h, ops.Notifications}, common...)),
		newMounted(hoistv1connect.NewRouteServiceHandler(routeService{h, ops.Routes}, common...)),
		newMounted(hoistv1connect.NewDeliveryServiceHandler(deliveryService{h, ops.Delivery}, common...)),
		newMounted(hoistv1connect.NewUsageServiceHandler(usageService{h, ops.Usage}, common...)),
		newMounted(hoistv1connect.NewChangeServiceHandler(changeService{h, ops.Changes}, common...)),
		newMounted(hoistv1connect.NewGuardServiceHandler(guardService{h, ops.Guards}, common...)),
		newMounted(hoistv1connect.NewInboxServiceHandler(inboxService{h}, common...)),
		newMounted(hoistv1connect.NewPromotionServiceHandler(promotionService{h, ops.Changes}, common...)),
		newMounted(hoistv1connect.NewScheduleServiceHandler(scheduleService{h, ops.Schedules}, common...)),
		newMounted(hoistv1connect.NewTokenServiceHandler(tokenService{
			h, ops.Tokens, ops.Triggers, TokenFeed{s.cfg.Auth, s.cfg.Source, s.cfg.Streams}, s.cfg.TokenUse, s.cfg.Admin, s.cfg.Bootstrap,
		}, common...)).
			withStreams(hoistv1connect.TokenServiceFollowProcedure),
		newMounted(hoistv1connect.NewSessionServiceHandler(s.Sessions(), common...)),
	}
}

// Routes returns the REST routes.
func (s *Services) Routes() []rest.Route {
	return restapi.Routes(s.ops, s.cfg.ServedEnvironments, s.cfg.Memory)
}

// Flags returns the flag service.
func (s *Services) Flags() FlagService { return FlagService{s.handler, s.ops.Items} }

// Sessions returns the session service, for signing in to the web UI.
func (s *Services) Sessions() SessionService { return SessionService{s.handler, s.ops.Sessions} }

// Schemas returns the JSON of components.schemas in the OpenAPI document of Routes.
func Schemas() ([]byte, error) { return restapi.Schemas() }
