package clients

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/internal/format/sdkfile"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// The states of a client, in the order in which clients are listed.
const (
	Rejected    = "rejected"    // it calls with a revoked or expired token, and gets no changes
	Lagging     = "lagging"     // it has not confirmed the revision, or cannot read a definition
	Silent      = "silent"      // it was not heard from for a minute, and did not exit cleanly
	Unconfirmed = "unconfirmed" // it does not report revisions
	Current     = "current"
)

var states = []string{Rejected, Lagging, Silent, Unconfirmed, Current}

// Client is one client in the cluster-wide view. Its strings have no control characters, but are otherwise untrusted.
type Client struct {
	Application, ApplicationVersion, Instance, SDK, SDKVersion string

	Protocol      string
	SchemaVersion uint32 `json:"Form"` // of a Sync client
	Via           string // the instance of the edge to which it is connected
	Address       string
	TokenName     string
	Connections   uint32
	Epoch         string
	Revision      uint64
	Heard         time.Duration // time since it was last heard from

	CountsRequests bool

	State  string
	Reason string        // why State is not Current
	Lag    time.Duration // age of the oldest change that it has not confirmed

	session    string
	tokenID    string
	edgeToken  bool
	reports    bool // it reports revisions
	unreadable bool // it has the revision, but cannot read a definition

	lostBy    string // set in a placeholder: the server that lost its clients
	ambiguous bool   // another listed client has the same name
}

// lostClients returns the placeholder for the clients that only one server knew. Any that are running and connected have reported to
// another server since, so the rest are silent.
func lostClients(server, cause string, age time.Duration) Client {
	return Client{lostBy: server, State: Silent, Heard: max(age, 0), Reason: cause + "; any that have not reconnected are not listed"}
}

func clientOf(s *hoistv1.ClientStatus) Client {
	c := s.GetClient()
	return Client{
		Application: c.GetApplication(), ApplicationVersion: c.GetApplicationVersion(),
		Instance: c.GetInstance(), SDK: c.GetSdk(), SDKVersion: c.GetSdkVersion(),
		Protocol: s.GetProtocol(), SchemaVersion: s.GetForm(), Via: s.GetVia(), Address: s.GetAddress(),
		TokenName: s.GetTokenName(), Connections: s.GetConnections(), CountsRequests: s.GetCountsRequests(),
		Epoch: s.GetEpoch(), Revision: s.GetRevision(), Heard: time.Duration(s.GetAgeMs()) * time.Millisecond,
		session: c.GetSession(), tokenID: s.GetTokenId(), edgeToken: s.GetEdgeToken(), reports: !s.GetCannotConfirm(),
	}
}

// Name returns a name such as "checkout on pod-7", or else what is known of the client: "SDK at 10.0.0.5 with token shop".
func (c Client) Name() string {
	if c.lostBy != "" {
		return "unknown clients of server " + c.lostBy
	}
	name := c.Application
	switch {
	case name != "":
	case c.isEdge():
		name = "edge"
	case c.Protocol == Sync:
		name = "SDK"
	case c.remote():
		name = c.Protocol + " callers"
	default:
		name = c.Protocol + " client"
	}
	if c.Instance != "" {
		name += " on " + c.Instance
	} else if c.Address != "" {
		name += " at " + c.Address
	}
	if (c.Application == "" || c.remote()) && c.Instance == "" && c.TokenName != "" {
		name += " with token " + c.TokenName
	}
	if c.Via != "" {
		name += " via " + c.Via
	}
	if c.ambiguous {
		name += " #" + deriveSession(c.session)[:6] // a hash, because the session itself would let a reader report as this client
	}
	return name
}

func (c Client) isEdge() bool { return c.SDK == edgeSDK || c.edgeToken }

// reportsRevisions reports whether the client could confirm a write. A placeholder for lost clients cannot.
func (c Client) reportsRevisions() bool { return c.reports }

// blocksWait reports whether the client is known or presumed to be serving without the target.
func (c Client) blocksWait() bool { return c.State == Rejected || c.State == Lagging }

// remote reports whether a server or edge evaluates flags for the client.
func (c Client) remote() bool {
	return c.Protocol == OFREP || c.Protocol == Connect || c.Protocol == FlagdRPC
}

// whyUnconfirmed explains why a client does not report revisions.
func (c Client) whyUnconfirmed() string {
	switch {
	case c.remote():
		return "evaluates remotely, and may cache results"
	case c.Protocol != Sync:
		return "its protocol has no revisions"
	case c.Application == sdkfile.Application:
		return "wrote an offline file, which receives no changes"
	case c.edgeToken:
		return "it does not report; the clients behind it are unknown"
	}
	return "reporting is off"
}

// markAmbiguous gives distinct names to reporting clients that share one, such as a crashed process and its successor.
func markAmbiguous(list []Client) {
	first := make(map[string]int, len(list))
	for i, c := range list {
		if c.State == "" || c.State == Unconfirmed {
			continue
		}
		name := c.Name()
		if j, taken := first[name]; taken {
			list[i].ambiguous, list[j].ambiguous = true, true
		} else {
			first[name] = i
		}
	}
}

// sortClients prepares a list for display: it sorts the clients and makes their names distinct.
func sortClients(list []Client) {
	markAmbiguous(list)
	slices.SortFunc(list, func(a, b Client) int {
		if a.State != b.State {
			return slices.Index(states, a.State) - slices.Index(states, b.State)
		}
		// Comparing Via first puts an edge before the clients that lag because of it.
		return cmp.Or(strings.Compare(a.Via, b.Via), cmp.Compare(b.Lag, a.Lag), strings.Compare(a.Application, b.Application),
			strings.Compare(a.Instance, b.Instance), strings.Compare(a.session, b.session), strings.Compare(a.lostBy, b.lostBy))
	})
}
