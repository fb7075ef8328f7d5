package web

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// cookiePrefix makes browsers accept the cookie only over TLS or from loopback, and only for this exact host. The cluster ID is appended,
// because two clusters can share a host and cookies are not isolated by port.
const cookiePrefix = "__Host-hoist-"

// Sessions keeps operators signed in to the web UI with an HttpOnly cookie.
type Sessions struct {
	// Cluster returns the cluster ID.
	Cluster func() string
	// Open opens a session for the caller. The CLI passes a PKCE verifier to prove that it requested the code (RFC 7636).
	Open func(r *http.Request, verifier string) (Opened, error)
	// Close ends the session of the request.
	Close func(*http.Request) error
	// Fail writes an error response.
	Fail func(http.ResponseWriter, *http.Request, error)
}

// Opened is a new session.
type Opened struct {
	Secret   string
	Revision uint64 // servers that have not applied this revision do not know the session yet
	Expires  time.Time
}

// SignIn exchanges the token in Authorization for a session. If the browser cannot store the cookie, it sets noCookies and receives the
// secret in the response instead.
func (s *Sessions) SignIn(w http.ResponseWriter, r *http.Request) {
	var request struct {
		NoCookies bool   `json:"noCookies"`
		Verifier  string `json:"verifier"`
	}
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10)).Decode(&request); err != nil {
		s.Fail(w, r, &model.Error{Kind: model.KindInvalid, Detail: `the body must be JSON such as {"noCookies": false}`})
		return
	}
	if err := sameOrigin.Check(r); err != nil && !request.NoCookies {
		s.Fail(w, r, &model.Error{Kind: model.KindDenied, Detail: "sign in from this server's web UI; cross-site requests are not allowed"})
		return
	}
	opened, err := s.Open(r, request.Verifier)
	if err != nil {
		s.Fail(w, r, err)
		return
	}
	if request.NoCookies {
		writeMessage(w, message{Token: opened.Secret})
		return
	}
	s.Keep(w, opened)
	writeMessage(w, message{})
}

var sameOrigin = http.NewCrossOriginProtection()

// Keep sets the session cookie.
func (s *Sessions) Keep(w http.ResponseWriter, o Opened) {
	http.SetCookie(w, &http.Cookie{Name: cookiePrefix + s.Cluster(), Value: o.Secret + "." + strconv.FormatUint(o.Revision, 10), Path: "/",
		Expires: o.Expires, Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode})
}

// SignOut closes the session and clears the cookie. The cookie is cleared even if the write that closes the session fails.
func (s *Sessions) SignOut(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Authorization") == "" { // Unwrap found no session, or the request comes from another site
		writeMessage(w, message{})
		return
	}
	http.SetCookie(w, &http.Cookie{
		Name:     cookiePrefix + s.Cluster(),
		Path:     "/",
		MaxAge:   -1,
		Secure:   true,
		HttpOnly: true,
		SameSite: http.SameSiteStrictMode,
	})
	if err := s.Close(r); err != nil {
		s.Fail(w, r, err)
		return
	}
	writeMessage(w, message{})
}

// Unwrap copies the session cookie into the Authorization header for later handlers, and returns the revision at which the session was
// created. The cookie is accepted only on same-origin requests. SameSite is not enough, because all ports of a host are one site.
func Unwrap(r *http.Request, cluster string) (revision uint64) {
	h := r.Header
	if len(h["Cookie"]) == 0 || len(h["Authorization"]) > 0 || len(h["X-Api-Key"]) > 0 || h.Get("Sec-Fetch-Site") != "same-origin" {
		return 0
	}
	cookie, err := r.Cookie(cookiePrefix + cluster)
	if err != nil {
		return 0
	}
	secret, from, _ := strings.Cut(cookie.Value, ".")
	h["Authorization"] = []string{"Bearer " + secret}
	revision, _ = strconv.ParseUint(from, 10, 64) // 0 on error, so the lookup does not wait
	return revision
}

// SignOnName responds with the SSO provider's name for the web UI and the login URL for the CLI. Both are empty if SSO is not configured.
func SignOnName(w http.ResponseWriter, name, login string) {
	writeMessage(w, message{SignOn: name, Login: login})
}
