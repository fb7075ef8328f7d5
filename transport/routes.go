package transport

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"
	"connectrpc.com/grpcreflect"
	"github.com/klauspost/compress/gzip"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/credential"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/ofrep"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/service"
	"github.com/hoistflags/hoist/transport/web"
)

// mountServerRoutes mounts the routes of a cluster server. ServeHTTP dispatches OFREP, the decision endpoint and the bridges without the
// mux.
func (s *Server) mountServerRoutes(d *routeTable, all *service.Services) {
	var names []string
	for _, one := range all.Connect(s.handlerOptions()...) {
		d.mountService(one.Path, one.Handler)
		for _, procedure := range one.Streams {
			// The mux prefers the procedure's pattern, because it is more specific than the service's.
			d.mountProcedure(procedure, streamHandler(one.Handler))
		}
		names = append(names, strings.Trim(one.Path, "/"))
	}
	plain := &rest.Adapter{
		Auth:    s.auth,
		Source:  s.source,
		Store:   s.cfg.Store,
		Prefix:  s.cfg.PublicPrefix,
		Logger:  s.logger,
		Fail:    s.writeProblem,
		Schemas: service.Schemas,
	}
	for _, one := range all.Routes() {
		d.mountREST(plain, one)
	}
	d.mountPublic("GET "+rest.OpenAPIPath, plain.OpenAPI(all.Routes(), s.cfg.Version))
	s.mountSharedRoutes(d,
		append(names, hoistv1connect.EvaluationServiceName, hoistv1connect.SyncServiceName, hoistv1connect.EventServiceName))
	if s.cfg.Debug != nil {
		d.mountAuthorized("GET /debug/", auth.Permission{Verb: fsm.VerbManageCluster}, streamHandler(s.cfg.Debug))
	}
	d.mountPublic("GET /ui/", web.Handler())
	d.mountPublic("GET /ui", http.HandlerFunc(addUISlash))
	sessions := s.sessions(all)
	s.mountSignOn(d, all, sessions)
	d.mountPublic("POST "+credential.SignInPath, s.workloadSignIn(all))
	d.mountPublic("POST /ui/session", http.HandlerFunc(sessions.SignIn))
	d.mountPublic("DELETE /ui/session", http.HandlerFunc(sessions.SignOut))
	signIn := &web.SignIn{Open: s.auth.NoAuth, Authenticate: s.requireOperator, Code: s.linkCode(all), Fail: s.writeProblem}
	d.mountPublic("POST /ui/codes", http.HandlerFunc(signIn.IssueCode))
	d.mountPublic("POST /ui/codes/take", http.HandlerFunc(signIn.RedeemCode))
	d.mountPublic("GET /{$}", http.HandlerFunc(s.redirectToUI))
	d.mountPublic("/", http.HandlerFunc(s.notFound))
}

// requireOperator returns an error unless the request carries an operator's token.
func (s *Server) requireOperator(h http.Header) *model.Error {
	if _, err := s.auth.OwnerOf(h); err != nil {
		return apierror.From(err)
	}
	return nil
}

// redirectToUI redirects browsers from the root path to the web UI.
func (s *Server) redirectToUI(w http.ResponseWriter, r *http.Request) {
	if !strings.Contains(r.Header.Get("Accept"), "text/html") {
		s.notFound(w, r)
		return
	}
	w.Header().Set("Location", "ui/") // relative, because a proxy may add a path prefix
	w.WriteHeader(http.StatusFound)
}

// addUISlash redirects /ui to /ui/. The mux would do so with an absolute path, which loses the path prefix of a proxy.
func addUISlash(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Location", (&url.URL{Path: "ui/", RawQuery: r.URL.RawQuery}).String())
	w.WriteHeader(http.StatusFound)
}

// mountEdgeRoutes mounts the routes of an edge.
func (s *Server) mountEdgeRoutes(d *routeTable, k *auth.Keyring) {
	_, tokens := hoistv1connect.NewTokenServiceHandler(service.EdgeTokens{
		Feed:    service.TokenFeed{Auth: s.auth, Source: s.source, Streams: s.streams},
		Keyring: k,
	}, s.handlerOptions()...)
	d.mountProcedure(hoistv1connect.TokenServiceFollowProcedure, streamHandler(tokens))
	s.mountSharedRoutes(d, []string{hoistv1connect.EvaluationServiceName, hoistv1connect.SyncServiceName, hoistv1connect.EventServiceName})
	plain := &rest.Adapter{
		Auth:   s.auth,
		Source: s.source,
		Store:  s.cfg.Store,
		Prefix: s.cfg.PublicPrefix,
		Logger: s.logger,
		Fail:   s.writeProblem,
	}
	d.mountREST(plain, service.EventService{Auth: s.auth, ServedEnvironments: s.environments, Events: s.cfg.Events}.Route())
	d.mountPublic("/", http.HandlerFunc(s.unsupportedOnEdge))
}

// mountSharedRoutes mounts the routes that servers and edges have in common. names lists all services, for reflection and health checks.
func (s *Server) mountSharedRoutes(d *routeTable, names []string) {
	common := s.handlerOptions()
	// The body limit is low because a watch retains its request, and a client token can open thousands of watches.
	path, evaluation := hoistv1connect.NewEvaluationServiceHandler(service.EvaluationService{
		Auth:               s.auth,
		ServedEnvironments: s.environments,
		Streams:            s.streams,
		Previews:           s.previews,
		Peers:              s.peers,
		Memory:             s.cfg.Memory,
	}, withBodyLimit(common, ofrep.MaxBulkBody)...)
	d.mountService(path, evaluation)
	d.mountProcedure(hoistv1connect.EvaluationServiceWatchProcedure, streamHandler(evaluation))
	d.mountProcedure(hoistv1connect.SyncServiceFollowProcedure, streamHandler(s.fastFollow(s.followHandler(common...))))
	d.mountProcedure(hoistv1connect.SyncServiceReportUseProcedure,
		connect.NewUnaryHandlerSimple(hoistv1connect.SyncServiceReportUseProcedure, s.reportUse,
			append(common,
				connect.WithSchema(hoistv1.File_hoist_v1_sync_proto.Services().ByName("SyncService").Methods().ByName("ReportUse")))...))
	d.mountService(
		hoistv1connect.NewEventServiceHandler(
			service.EventService{Auth: s.auth, ServedEnvironments: s.environments, Events: s.cfg.Events},
			common...),
	)
	reflector := grpcreflect.NewStaticReflector(append(names, grpchealth.HealthV1ServiceName)...)
	small := connect.WithReadMaxBytes(maxOpenBody)
	d.mountPublic(grpcreflect.NewHandlerV1(reflector, small))
	d.mountPublic(grpcreflect.NewHandlerV1Alpha(reflector, small))
	d.mountPublic(grpchealth.NewHandler(checker{s, names}, small))

	d.mountPublic("GET /healthz", http.HandlerFunc(s.healthz))
	d.mountPublic("GET /readyz", http.HandlerFunc(s.readyz))
	d.mountPublic("GET /metrics", s.metricsHandler())
}

// handlerOptions returns the options of every Connect handler.
func (s *Server) handlerOptions() []connect.HandlerOption {
	return []connect.HandlerOption{
		connect.WithInterceptors(interceptor{s}),
		connect.WithRecover(s.recovered),
		connect.WithReadMaxBytes(limit.MaxManagementBody),
		compression(),
		connect.WithConditionalHandlerOptions(codecsFor),
	}
}

// compression enables gzip, with a limit on the decompressed size of requests.
func compression() connect.HandlerOption {
	return connect.WithHandlerOptions(
		connect.WithCompressMinBytes(limit.CompressFrom),
		connect.WithCompression("gzip", func() connect.Decompressor { return new(limit.Gunzip) }, func() connect.Compressor {
			return gzip.NewWriter(io.Discard)
		}),
	)
}

// withBodyLimit returns a copy of common with another request size limit. The last option takes precedence.
func withBodyLimit(common []connect.HandlerOption, limit int) []connect.HandlerOption {
	return append(append([]connect.HandlerOption{}, common...), connect.WithReadMaxBytes(limit))
}

// streamHandler adapts h for streaming. It replaces the request deadline with 10 s per write and disables proxy buffering.
func streamHandler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Accel-Buffering", "no")
		p := limit.NewStreamWriter(w)
		defer p.End()
		h.ServeHTTP(p, r)
	})
}

// recovered converts a panic in a Connect handler to an internal error.
func (s *Server) recovered(_ context.Context, spec connect.Spec, _ http.Header, caught any) error {
	return &model.Error{Kind: model.KindInternal, Op: "serve", Target: spec.Procedure, Detail: "internal error",
		Err: apierror.Panic(caught)}
}

// unsupportedOnEdge responds to requests that only a cluster server can handle.
func (s *Server) unsupportedOnEdge(w http.ResponseWriter, r *http.Request) {
	s.reject(w, r, &model.Error{Kind: apierror.KindUnimplemented,
		Detail: "this is an edge, which only evaluates and streams flags; send management requests to a server"})
}

func (s *Server) notFound(w http.ResponseWriter, r *http.Request) {
	detail := "path not found; a server lists the paths of the REST API at " + rest.OpenAPIPath +
		", and the other APIs are hoist.v1 over Connect or gRPC, and OFREP under " + ofrep.Prefix
	if strings.HasPrefix(r.URL.Path, "/hoist.v1.") {
		detail = unknownMethodDetail
	}
	if isGRPC(r) {
		s.reject(w, r, &model.Error{Kind: apierror.KindUnimplemented, Detail: detail})
		return
	}
	if takes := s.allowedMethods(r); len(takes) > 0 {
		w.Header().Set("Allow", strings.Join(takes, ", "))
		s.writeProblem(w, r, &model.Error{
			Kind:   apierror.KindMethod,
			Detail: r.Method + " is not allowed; this path supports " + strings.Join(takes, ", "),
		})
		return
	}
	s.writeProblem(w, r, &model.Error{Kind: model.KindNotFound, Detail: detail})
}

// allowedMethods returns the methods that have a route for the request's path. The catch-all route prevents the mux from returning 405
// itself.
func (s *Server) allowedMethods(r *http.Request) (takes []string) {
	probe := r.Clone(r.Context())
	for _, probe.Method = range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
		if _, pattern := s.mux.Handler(probe); pattern != "/" {
			takes = append(takes, probe.Method)
		}
	}
	return takes
}
