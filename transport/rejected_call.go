package transport

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"connectrpc.com/connect"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/clients"
)

// maxRejectedMessage limits what is decoded for a caller without a valid token.
const maxRejectedMessage = 64 << 10

// recordRejectedCall lists the caller of a Connect call as a client, if it reads flags with a revoked or expired token. It may consume the
// request's body.
func (s *Server) recordRejectedCall(r *http.Request) {
	caller := clients.Caller{Protocol: clients.Sync, Token: s.auth.EndedToken(r.Header), Address: r.RemoteAddr}
	if caller.Token == nil {
		return
	}
	record := func(environment string, sent *hoistv1.ClientStatus) {
		s.environments.RecordRejection(caller, cmp.Or(environment, auth.Header(r.Header, auth.HeaderEnvironment, "")), sent)
	}
	// A subscriber names itself in its message. These handlers only decode that, in whichever protocol and encoding it arrives.
	switch procedure, bounded := r.URL.Path, connect.WithReadMaxBytes(maxRejectedMessage); {
	case procedure == hoistv1connect.SyncServiceFollowProcedure:
		connect.NewServerStreamHandlerSimple(procedure,
			func(_ context.Context, m *hoistv1.FollowRequest, _ *connect.ServerStream[hoistv1.FollowResponse]) error {
				record(m.GetEnvironment(), &hoistv1.ClientStatus{Client: m.GetClient(), Form: m.GetForm()})
				return nil
			}, bounded).ServeHTTP(discardedResponse{}, r)
	case procedure == hoistv1connect.SyncServiceReportUseProcedure:
		connect.NewUnaryHandlerSimple(procedure,
			func(_ context.Context, m *hoistv1.ReportUseRequest) (*hoistv1.ReportUseResponse, error) {
				if m.GetStatus().GetClient().GetSession() != "" {
					record(m.GetEnvironment(), m.GetStatus())
				}
				return &hoistv1.ReportUseResponse{}, nil
			}, bounded).ServeHTTP(discardedResponse{}, r)
	case strings.HasPrefix(procedure, "/"+hoistv1connect.EvaluationServiceName+"/"):
		caller.Protocol = clients.Connect
		s.environments.RecordRejectedRequest(caller, r.Header)
	}
}

// discardedResponse is a ResponseWriter that drops everything.
type discardedResponse struct{}

func (discardedResponse) Header() http.Header         { return http.Header{} }
func (discardedResponse) Write(b []byte) (int, error) { return len(b), nil }
func (discardedResponse) WriteHeader(int)             {}
func (discardedResponse) Flush()                      {}
