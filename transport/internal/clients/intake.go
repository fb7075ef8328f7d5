package clients

import (
	"crypto/sha256"
	"encoding/hex"
	"net"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// The protocols with which clients read flags.
const (
	Sync    = "sync"    // SDKs and edges
	Flagd   = "flagd"   // flagd's in-process providers
	Unleash = "unleash" // Unleash's server-side SDKs

	// Clients of these protocols do not receive definitions.
	OFREP    = "ofrep"
	Connect  = "connect"
	FlagdRPC = "flagd-rpc"
)

const (
	edgeSDK            = "edge" // ClientInfo.Sdk of an edge
	maxText            = 128    // bytes of each string from a client
	maxUnreadableBytes = 2048   // of all names in ClientStatus.Unreadable
)

// Caller is what a server or edge itself knows about a client.
type Caller struct {
	Protocol string
	Token    *fsm.Token // nil if authentication is disabled
	Address  string     // host and port; may be empty
}

// describe sets the fields of a sanitized status that its sender may not choose.
func (c Caller) describe(s *hoistv1.ClientStatus) *hoistv1.ClientStatus {
	host, _, _ := net.SplitHostPort(c.Address) // empty for an in-memory connection
	s.Protocol, s.Address, s.Via, s.Connections = c.Protocol, printable(host), "", 0
	s.TokenId, s.TokenName, s.ClientToken, s.EdgeToken, s.ScopedToken = "", "", false, false, c.isScoped()
	if t := c.Token; t != nil {
		s.TokenId, s.TokenName, s.ClientToken, s.EdgeToken = t.ID, tokenName(t), t.Kind == model.TokenClient, t.Kind == model.TokenEdge
	}
	return s
}

// isScoped reports whether the caller subscribes with a scoped token.
func (c Caller) isScoped() bool {
	return c.Token != nil && c.Token.Kind == model.TokenServer && len(c.Token.Scope) > 0
}

// statusOf returns the status of a client that has not reported one. Clients that never report share an entry if nothing tells them apart.
func (c Caller) statusOf(info *hoistv1.ClientInfo, schemaVersion uint32, reports bool) *hoistv1.ClientStatus {
	s := c.describe(sanitize(&hoistv1.ClientStatus{Client: info, Form: schemaVersion, CannotConfirm: !reports}))
	if !reports {
		token := ""
		if c.Token != nil {
			token = c.Token.ID
		}
		s.Client.Session = deriveSession(c.Protocol, token, s.GetAddress(), s.Client.GetApplication(),
			s.Client.GetInstance(), strconv.Itoa(int(schemaVersion)))
	}
	return s
}

func deriveSession(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\n")))
	return hex.EncodeToString(sum[:12])
}

// Subscription is the open stream of a client. A nil Subscription, of a client that was dropped at the limit, is valid.
type Subscription struct {
	environment *Environment
	entry       *entry
	lastRequest confirmRequest // the last request on this stream; used only by the stream's goroutine
}

// Subscribe records that a client opened a stream. It is expected to report revisions if info has a session. The caller must close the
// result.
func (e *Environment) Subscribe(c Caller, info *hoistv1.ClientInfo, schemaVersion uint32) *Subscription {
	s := c.statusOf(info, schemaVersion, info.GetSession() != "")
	e.mu.Lock()
	defer e.mu.Unlock()
	one := e.record(s, time.Now())
	if one == nil {
		return nil
	}
	one.streams++
	one.disconnected = time.Time{}
	return &Subscription{environment: e, entry: one}
}

// ShouldConfirm reports whether a request to confirm a revision must be sent on the stream. An edge always gets it, for the clients behind
// it.
func (s *Subscription) ShouldConfirm(epoch string, revision uint64) bool {
	if s == nil {
		return false
	}
	known := s.entry.status.Load()
	switch {
	case known.GetCannotConfirm():
		return false
	case known.GetClient().GetSdk() == edgeSDK:
		return true
	case known.GetEpoch() == epoch && known.GetRevision() >= revision,
		s.lastRequest.revision >= revision && time.Since(s.lastRequest.at) < repeatRequestAfter:
		return false
	}
	s.lastRequest = confirmRequest{revision, time.Now()}
	return true
}

// Close records that the stream has ended. That is no sign that the client has exited: it may serve its flags for hours.
func (s *Subscription) Close() {
	if s == nil {
		return
	}
	s.environment.mu.Lock()
	defer s.environment.mu.Unlock()
	s.entry.streams--
	if s.entry.streams == 0 {
		s.entry.disconnected = time.Now()
	}
	if s.entry.status.Load().GetCannotConfirm() {
		s.entry.lastSeen = time.Now()
	}
	s.environment.recordChange(s.entry, false)
}

// Polled records that a client without a stream fetched the definitions. info may be nil.
func (e *Environment) Polled(c Caller, info *hoistv1.ClientInfo) {
	s := c.statusOf(info, 0, false)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.record(s, time.Now())
}

// remoteCaller is an application that uses a token for remote evaluation.
type remoteCaller struct {
	protocol, application string
	token                 *fsm.Token
}

// Evaluated records a remote evaluation. All callers with one token and one application name, which may be empty, are one client. It does
// not retain the name. It does not lock or allocate, except once in five seconds for each client.
func (e *Environment) Evaluated(protocol string, token *fsm.Token, application string) {
	application = application[:min(len(application), maxText)]
	if _, recent := e.evaluating.Load(remoteCaller{protocol, application, token}); !recent {
		e.recordRemote(remoteCaller{protocol, strings.Clone(application), token})
	}
}

func (e *Environment) recordRemote(c remoteCaller) {
	if _, recent := e.evaluating.LoadOrStore(c, nil); !recent {
		time.AfterFunc(relayEvery, func() { e.evaluating.Delete(c) })
		e.Polled(Caller{Protocol: c.protocol, Token: c.token}, &hoistv1.ClientInfo{Application: c.application})
	}
}

// Report records the status in a report, and those of the clients behind an edge. It fails without recording anything if one has no
// session.
func (e *Environment) Report(c Caller, r *hoistv1.ReportUseRequest) error {
	now := time.Now()
	var own *hoistv1.ClientStatus
	if r.GetStatus() != nil {
		own = c.describe(sanitize(r.GetStatus()))
		own.CannotConfirm = false
	}
	missing := own != nil && own.GetClient().GetSession() == ""
	relayed := make([]*hoistv1.ClientStatus, len(r.GetDownstream()))
	for i, s := range r.GetDownstream() {
		relayed[i] = sanitize(s)
		relayed[i].ScopedToken = s.GetScopedToken() || c.isScoped()
		missing = missing || s.GetClient().GetSession() == ""
	}
	if missing {
		return &model.Error{
			Kind:   model.KindMalformed,
			Op:     "read",
			Target: "client.session",
			Detail: "every status needs a session; use a random ID for each client",
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for i, s := range relayed {
		heard := now.Add(-ageOf(r.GetDownstream()[i].GetAgeMs()))
		if one := e.store(s, heard); one != nil {
			one.adoptTimes(r.GetDownstream()[i], now)
			e.recordTokenUse(s, heard, one.firstSeen)
		}
	}
	if r.GetDownstreamIncomplete() {
		e.droppedAt = now
	}
	if own != nil {
		e.record(own, now)
	}
	return nil
}

// sanitize returns a copy of a status whose size is bounded and whose strings are safe to display.
func sanitize(in *hoistv1.ClientStatus) *hoistv1.ClientStatus {
	s, c := copyStatus(in), in.GetClient()
	s.Client = &hoistv1.ClientInfo{
		Session:            printable(c.GetSession()),
		Application:        printable(c.GetApplication()),
		Instance:           printable(c.GetInstance()),
		ApplicationVersion: printable(c.GetApplicationVersion()),
		Sdk:                printable(c.GetSdk()),
		SdkVersion:         printable(c.GetSdkVersion()),
		MarksClientEvents:  c.GetMarksClientEvents(),
	}
	for _, text := range []*string{&s.Epoch, &s.Via, &s.Protocol, &s.Address, &s.TokenId, &s.TokenName} {
		*text = printable(*text)
	}
	if last := in.GetLastChange(); last != nil {
		s.LastChange = &hoistv1.LastChange{Revision: last.GetRevision(), ChangedAt: last.GetChangedAt()}
	}
	s.Unreadable, s.UnreadableCount = nil, max(in.GetUnreadableCount(), uint32(len(in.GetUnreadable())))
	size := 0
	for _, name := range in.GetUnreadable() { // compared with keys, and never displayed
		if size += len(name) + 16; size <= maxUnreadableBytes {
			s.Unreadable = append(s.Unreadable, name)
		}
	}
	return s
}

// printable returns at most maxText bytes of text. Characters that could inject terminal commands or disguise other text become "?".
func printable(text string) string {
	if len(text) > maxText {
		text = strings.Clone(text[:maxText])
	}
	return strings.Map(func(r rune) rune {
		if r == unicode.ReplacementChar || !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}
