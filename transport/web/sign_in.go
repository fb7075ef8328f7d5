package web

import (
	"crypto/rand"
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

const (
	codeTTL         = time.Minute
	maxPendingCodes = 1000 // unredeemed codes
)

// SignIn transfers the CLI's credentials to a browser. `hoist ui` exchanges its token for a code, which the web UI redeems once, within a
// minute. This keeps tokens out of URLs and the browser history.
type SignIn struct {
	// Open is true if authentication is disabled.
	Open bool
	// Authenticate rejects a request without a valid operator token.
	Authenticate func(http.Header) *model.Error
	// Code creates a code that is valid on every server. If it fails, a code that is valid only on this server is used.
	Code func(*http.Request) (string, error)
	// Fail writes an error response.
	Fail func(http.ResponseWriter, *http.Request, *model.Error)

	mu    sync.Mutex              // guards codes
	codes map[string]pendingToken // unredeemed tokens by code
}

type pendingToken struct {
	token string
	until time.Time
}

type message struct {
	Code  string `json:"code,omitempty"`
	Token string `json:"token,omitempty"`

	SignOn string `json:"signOn,omitempty"` // name of the issuer
	Login  string `json:"login,omitempty"`  // URL at which a browser starts to sign in
}

// IssueCode responds with a one-time code for the request's token.
func (s *SignIn) IssueCode(w http.ResponseWriter, r *http.Request) {
	if s.Open {
		writeMessage(w, message{})
		return
	}
	if err := s.Authenticate(r.Header); err != nil {
		s.Fail(w, r, err)
		return
	}
	if code, err := s.Code(r); err == nil {
		writeMessage(w, message{Code: code})
		return
	}
	token := r.Header.Get("X-API-Key")
	if _, bearer, ok := strings.Cut(r.Header.Get("Authorization"), " "); ok {
		token = bearer
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// Expired codes are removed here, so no timer is needed.
	for code, one := range s.codes {
		if time.Now().After(one.until) {
			delete(s.codes, code)
		}
	}
	if len(s.codes) >= maxPendingCodes {
		s.Fail(w, r, &model.Error{Kind: model.KindOverloaded, Detail: "too many sign-ins are in progress; try again in a minute"})
		return
	}
	if s.codes == nil {
		s.codes = map[string]pendingToken{}
	}
	code := rand.Text()
	s.codes[code] = pendingToken{strings.TrimSpace(token), time.Now().Add(codeTTL)}
	writeMessage(w, message{Code: code})
}

// RedeemCode redeems a code and responds with its token.
func (s *SignIn) RedeemCode(w http.ResponseWriter, r *http.Request) {
	var request message
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10)).Decode(&request); err != nil {
		s.Fail(w, r, &model.Error{Kind: model.KindInvalid, Detail: `the body must be JSON such as {"code": "…"}`})
		return
	}
	s.mu.Lock()
	one, ok := s.codes[request.Code]
	// Delete under the lock, so that a code works only once even with concurrent requests.
	delete(s.codes, request.Code)
	s.mu.Unlock()
	if !ok || time.Now().After(one.until) {
		s.Fail(w, r, &model.Error{
			Kind:   model.KindNotFound,
			Detail: "this link was used already, or is older than a minute; type `hoist ui` again",
		})
		return
	}
	writeMessage(w, message{Token: one.token})
}

func writeMessage(w http.ResponseWriter, m message) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(m) // the browser may be gone
}
