// Package service manages flags and everything around them. A kind of object has its Connect service in one file and its routes of
// plain HTTP in NAME_rest.go beside it; two tables in services.go mount them.
package service

import (
	"cmp"
	"net/http"
	"slices"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// Config is what the services read and write.
type Config struct {
	Store     *fsm.Store
	Node      source.Node   // takes the writes
	Source    source.Source // says how current the state is, and waits for a revision
	Auth      *auth.Authenticator
	Places    *source.Places // the environments as evaluations use them
	Streams   *limit.Streams // counts open streams and limits them
	Admin     ClusterAdmin   // nil: ClusterService answers unimplemented
	Rollouts  Ledger         // nil: nothing is kept of rollouts but what the state holds
	Ledger    Ledger         // nil: the change log ends with the newest rows, which the state holds
	Calendars Calendars      // nil: no schedule can be made here
	Plans     Plans          // nil: no rollout can be started here
	Events    Events         // nil: nobody counts what people were shown and did
	Judge     Judge          // nil: experiments have no results here
	Memory    *limit.Memory  // nil: one of its own
	Version   string         // of this release, for the cluster status
}

// Services are all that manage flags and what belongs to them, over Connect and over plain HTTP.
type Services struct {
	cfg Config
	items
}

// New makes the services of a node.
func New(cfg Config) *Services {
	read := &reader{store: cfg.Store, from: cfg.Source, auth: cfg.Auth}
	return &Services{cfg: cfg, items: items{&writer{reader: read, node: cfg.Node, memory: cmp.Or(cfg.Memory, limit.NewMemory())},
		&changeLog{ledger: cfg.Ledger, rollouts: cfg.Rollouts, verifying: make(chan struct{}, 1)}}}
}

// Mounted is one Connect service as it is mounted.
type Mounted struct {
	Path    string
	Handler http.Handler
	Streams []string // full names of the procedures that stream: they have no deadline as a whole
}

// serves is a line in the table of Connect services.
func serves(path string, h http.Handler) Mounted {
	return Mounted{Path: path, Handler: h}
}

// streaming names the procedures that are streams.
func (c Mounted) streaming(procedures ...string) Mounted {
	c.Streams = procedures
	return c
}

// maxManifestBody bounds the requests that carry many definitions.
const maxManifestBody = 64 << 20

// Connect is the table of Connect services. A new one is a line here, and one per procedure in the table of rights.
func (s *Services) Connect(common ...connect.HandlerOption) []Mounted {
	large := append(slices.Clip(common), connect.WithReadMaxBytes(maxManifestBody))
	cluster := clusterService{s.reader, s.cfg.Admin, s.cfg.Version}
	return []Mounted{
		serves(hoistv1connect.NewFlagServiceHandler(s.Flags(), common...)),
		serves(s.uploading(hoistv1connect.NewSegmentServiceHandler(segmentService{s.items}, large...))),
		serves(hoistv1connect.NewEnvironmentServiceHandler(environmentService{s.writer}, common...)),
		serves(hoistv1connect.NewTenantServiceHandler(tenantService{s.writer}, common...)),
		serves(s.uploading(hoistv1connect.NewManifestServiceHandler(manifestService{s.writer}, large...))),
		serves(hoistv1connect.NewClusterServiceHandler(cluster, common...)),
		serves(hoistv1connect.NewBackupServiceHandler(backupService{cluster}, common...)).
			streaming(hoistv1connect.BackupServiceBackupProcedure, hoistv1connect.BackupServiceRestoreProcedure),
		serves(hoistv1connect.NewAuditServiceHandler(auditService{s.items}, common...)),
		serves(hoistv1connect.NewRolloutServiceHandler(s.rollouts(), common...)).streaming(hoistv1connect.RolloutServiceWatchProcedure),
		serves(hoistv1connect.NewExperimentServiceHandler(s.experiments(), common...)).streaming(hoistv1connect.ExperimentServiceWatchProcedure),
		serves(hoistv1connect.NewRouteServiceHandler(routeService{s.writer}, common...)),
		serves(hoistv1connect.NewChangeServiceHandler(changeService{s.writer}, common...)),
		serves(hoistv1connect.NewPromotionServiceHandler(promotionService{s.writer}, common...)),
		serves(hoistv1connect.NewScheduleServiceHandler(s.schedules(), common...)),
		serves(hoistv1connect.NewTokenServiceHandler(tokenService{s.writer, TokenFeed{s.cfg.Auth, s.cfg.Source, s.cfg.Streams}}, common...)).
			streaming(hoistv1connect.TokenServiceFollowProcedure),
		serves(hoistv1connect.NewSessionServiceHandler(s.Sessions(), common...)),
	}
}

// Routes is the table of plain HTTP.
func (s *Services) Routes() []rest.Route {
	flags, configs, _ := s.collections()
	return slices.Concat(
		s.configRoutes(),
		tenantService{s.writer}.routes(),
		environmentService{s.writer}.routes(),
		[]rest.Route{rest.On("GET "+configPath+"/stale", auth.Right{Verb: fsm.VerbReadConfig}, s.Flags().staleList)},
		auditService{s.items}.routes(),
		rolloutREST{s.rollouts()}.routes(),
		s.experiments().routes(),
		splitREST{s.writer}.routes(),
		routeService{s.writer}.routes(),
		s.schedules().routes(),
		[]rest.Route{s.events().Route()},
		promotionREST{s.writer, s.cfg.Calendars}.routes(),
		approvalREST{s.writer, flags, configs, s.cfg.Calendars}.routes(),
	)
}

// Flags is the flag service, for the fast path of its switches.
func (s *Services) Flags() FlagService { return FlagService{s.items} }

// Sessions is the session service, for the sign-in of the web page.
func (s *Services) Sessions() SessionService { return SessionService{s.writer} }

func (s *Services) rollouts() rolloutService {
	return rolloutService{s.writer, s.cfg.Plans, s.cfg.Rollouts, s.cfg.Streams}
}

func (s *Services) events() EventService { return EventService{s.cfg.Auth, s.cfg.Places, s.cfg.Events} }

func (s *Services) experiments() experimentService {
	return experimentService{s.writer, s.cfg.Judge, s.cfg.Streams}
}

func (s *Services) schedules() scheduleService { return scheduleService{s.writer, s.cfg.Calendars} }
