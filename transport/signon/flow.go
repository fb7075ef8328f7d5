package signon

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/outbound"
	"github.com/hoistflags/hoist/transport/apierror"
)

const (
	flowCookie    = "__Host-hoist-sign-on"
	flowLifetime  = 10 * time.Minute // time allowed to sign in at the issuer
	discoveryTTL  = time.Hour        // how long the issuer's discovery document and keys are cached
	issuerTimeout = 10 * time.Second // timeout for requests to the issuer
	maxReturn     = 1000             // maximum length of the return query, in bytes
)

// User is a signed-in user, as identified by the issuer.
type User struct {
	Issuer, Subject string
	User, Email     string
	Groups          []string

	groupsProblem string // why Groups may be incomplete, with the remedy; empty if the issuer sent a usable claim
}

// Flow implements the authorization code flow. Its state is kept in a cookie, so any server can finish a sign-in that another began.
type Flow struct {
	Config *Config
	Client *http.Client     // nil: trusts the system's CAs and outbound_ca_file
	Now    func() time.Time // nil: time.Now
	Logger *slog.Logger     // warns of a sign-in whose groups could not be read; nil: the default logger

	mu           sync.Mutex     // guards the fields below
	issuer       *oidc.Provider // nil before the first discovery
	discoveredAt time.Time
}

// defaultClient has its own timeout because go-oidc fetches signing keys without the caller's deadline.
var defaultClient = &http.Client{Transport: outbound.NewTransport(&http.Transport{}), Timeout: issuerTimeout}

func (f *Flow) context(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(oidc.ClientContext(ctx, cmp.Or(f.Client, defaultClient)), issuerTimeout)
}

// provider returns the issuer's cached discovery document. It is fetched at sign-in, so a server can start while its issuer is down.
func (f *Flow) provider(ctx context.Context) (*oidc.Provider, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.issuer != nil && time.Since(f.discoveredAt) < discoveryTTL {
		return f.issuer, nil
	}
	found, err := oidc.NewProvider(ctx, f.Config.Issuer)
	if err != nil {
		return nil, newError(apierror.KindNotReady,
			"cannot query %s: %v. If this persists, correct issuer in oidc_file; tokens keep working", f.Config.Name, err)
	}
	f.issuer, f.discoveredAt = found, time.Now()
	return found, nil
}

func (f *Flow) client(p *oidc.Provider) *oauth2.Config {
	c := &oauth2.Config{
		ClientID:     f.Config.ClientID,
		ClientSecret: f.Config.secret,
		Endpoint:     p.Endpoint(),
		RedirectURL:  f.Config.URL + "/ui/callback",
		Scopes:       append([]string{oidc.ScopeOpenID, "profile", "email"}, f.Config.Scopes...),
	}
	if f.Config.secret == "" {
		c.Endpoint.AuthStyle = oauth2.AuthStyleInParams // for public clients; auto-detection would send every rejected request twice
	}
	return c
}

// Begin redirects the browser to the issuer. back is the web UI query to return to.
func (f *Flow) Begin(w http.ResponseWriter, r *http.Request, back string) error {
	ctx, cancel := f.context(r.Context())
	defer cancel()
	p, err := f.provider(ctx)
	if err != nil {
		return err
	}
	if len(back) > maxReturn {
		back = ""
	}
	state, nonce, verifier := rand.Text(), rand.Text(), oauth2.GenerateVerifier()
	f.cookie(w, strings.Join([]string{state, nonce, verifier, base64.RawURLEncoding.EncodeToString([]byte(back))}, "."),
		int(flowLifetime.Seconds()))
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Location", f.client(p).AuthCodeURL(state, oidc.Nonce(nonce), oauth2.S256ChallengeOption(verifier)))
	w.WriteHeader(http.StatusFound)
	return nil
}

func (f *Flow) cookie(w http.ResponseWriter, value string, age int) {
	http.SetCookie(w, &http.Cookie{
		Name:     flowCookie,
		Value:    value,
		Path:     "/",
		MaxAge:   age,
		Secure:   true,
		HttpOnly: true,
		SameSite: http.SameSiteLaxMode,
	})
}

// Finish handles the issuer's callback and returns the signed-in user. back is also returned if the user is denied.
func (f *Flow) Finish(w http.ResponseWriter, r *http.Request) (user *User, back string, err error) {
	cookie, err := r.Cookie(flowCookie)
	if err != nil {
		return nil, "", newError(model.KindDenied, "this sign-in took longer than ten minutes, or began in another browser; sign in again")
	}
	parts := strings.Split(cookie.Value, ".")
	if len(parts) != 4 || r.FormValue("state") != parts[0] {
		return nil, "", newError(model.KindDenied, "this response belongs to another sign-in; sign in again")
	}
	f.cookie(w, "", -1) // the cookie is single-use, but must survive the response to an earlier sign-in in another tab
	page, err := base64.RawURLEncoding.DecodeString(parts[3])
	if err != nil {
		return nil, "", newError(model.KindDenied, "this response belongs to another sign-in; sign in again")
	}
	back = string(page)
	if why := r.FormValue("error"); why != "" {
		return nil, back, newError(model.KindDenied, "%s denied the sign-in: %s", f.Config.Name,
			strings.TrimSuffix(why+": "+r.FormValue("error_description"), ": "))
	}
	ctx, cancel := f.context(r.Context())
	defer cancel()
	p, err := f.provider(ctx)
	if err != nil {
		return nil, back, err
	}
	got, err := f.client(p).Exchange(ctx, r.FormValue("code"), oauth2.VerifierOption(parts[2]))
	if err != nil {
		return nil, back, f.exchangeError(err)
	}
	user, err = f.verify(ctx, p, got, parts[1])
	return user, back, err
}

func (f *Flow) exchangeError(err error) error {
	var rejected *oauth2.RetrieveError
	switch {
	case !errors.As(err, &rejected):
		return newError(apierror.KindNotReady, "%s did not respond: %v; try again", f.Config.Name, err)
	case rejected.ErrorCode == "invalid_grant":
		return newError(model.KindDenied, "the code of %s was used already, or is too old; sign in again", f.Config.Name)
	case rejected.ErrorCode == "invalid_client":
		return newError(model.KindDenied,
			"%s rejected hoist's client credentials; an administrator must correct client_id or client_secret_file", f.Config.Name)
	}
	return newError(model.KindDenied, "%s rejected the authorization code: %v", f.Config.Name, err)
}

// verify validates the ID token and returns the user that it identifies.
func (f *Flow) verify(ctx context.Context, p *oidc.Provider, got *oauth2.Token, nonce string) (*User, error) {
	raw, _ := got.Extra("id_token").(string)
	token, err := p.Verifier(&oidc.Config{ClientID: f.Config.ClientID, Now: f.Now}).Verify(ctx, raw)
	if late := (*oidc.TokenExpiredError)(nil); errors.As(err, &late) {
		return nil, newError(model.KindDenied, "the ID token from %s had already expired at %s: correct the clock of this server",
			f.Config.Name, late.Expiry.UTC().Format(time.RFC3339))
	}
	if err != nil {
		return nil, newError(model.KindDenied, "the ID token from %s cannot be trusted: %v", f.Config.Name, err)
	}
	var idToken claims
	if err := token.Claims(&idToken); err != nil || token.Nonce != nonce {
		return nil, newError(model.KindDenied, "this response belongs to another sign-in; sign in again")
	}
	userInfo, userInfoErr := f.fetchUserInfo(ctx, p, got, token.Subject, idToken)
	all := claimSets{idToken, userInfo}
	if _, found := all.lookup(f.Config.UserClaim); !found && userInfoErr != nil {
		return nil, newError(apierror.KindNotReady, "the ID token of %s has no claim %s, and its UserInfo endpoint failed: %v",
			f.Config.Name, f.Config.UserClaim, userInfoErr)
	}
	if userInfoErr != nil && f.Config.lacksVerification(idToken) && mayVerifyEmail(p) {
		return nil, newError(apierror.KindNotReady,
			"the ID token of %s has no claim email_verified, and its UserInfo endpoint failed: %v; "+
				"try again, or see trust_unverified_email in oidc_file", f.Config.Name, userInfoErr)
	}
	user, err := f.Config.identify(all)
	if err != nil {
		return nil, err
	}
	user.Issuer, user.Subject = token.Issuer, token.Subject
	if user.groupsProblem != "" && f.Config.usesGroups() {
		if userInfoErr != nil {
			user.groupsProblem += fmt.Sprintf(" (UserInfo failed: %v)", userInfoErr)
		}
		cmp.Or(f.Logger, slog.Default()).Warn("a user signs in without the roles of their groups",
			"user", user.User, "reason", user.groupsProblem)
	}
	return user, nil
}

// lacksVerification reports whether identify needs the verification status of the address, and the ID token does not have it.
func (c *Config) lacksVerification(idToken claims) bool {
	return c.checksEmail() && !idToken.hasVerification()
}

// mayVerifyEmail reports whether the issuer may send email_verified. It returns false only if the discovery document lists the
// supported claims without it, as that of Entra ID does.
func mayVerifyEmail(p *oidc.Provider) bool {
	var discovery struct {
		Claims []string `json:"claims_supported"`
	}
	return p.Claims(&discovery) != nil || len(discovery.Claims) == 0 || slices.Contains(discovery.Claims, "email_verified")
}

// fetchUserInfo returns the claims of the UserInfo endpoint if the ID token lacks one that the configuration needs, and nil otherwise.
// In the code flow an issuer may return profile claims only there (OpenID Connect Core 1.0, section 5.4).
func (f *Flow) fetchUserInfo(ctx context.Context, p *oidc.Provider, got *oauth2.Token, subject string, idToken claims) (claims, error) {
	lacks := func(name string) bool { _, found := idToken.lookup(name); return !found }
	c := f.Config
	needed := lacks(c.UserClaim) || c.usesGroups() && lacks(c.GroupsClaim) ||
		len(c.EmailDomains) > 0 && lacks("email") || c.lacksVerification(idToken)
	if !needed || p.UserInfoEndpoint() == "" {
		return nil, nil
	}
	info, err := p.UserInfo(ctx, oauth2.StaticTokenSource(got))
	if err != nil {
		return nil, err
	}
	if info.Subject != subject {
		return nil, errors.New("it describes another subject than the ID token")
	}
	var out claims
	err = info.Claims(&out)
	return out, err
}

// Page returns the URL of the web UI with the given query.
func (f *Flow) Page(query string) string {
	if _, err := url.ParseQuery(query); err != nil || query == "" {
		return f.Config.URL + "/ui/"
	}
	return f.Config.URL + "/ui/?" + query
}

func newError(kind model.Kind, text string, values ...any) error {
	return &model.Error{Kind: kind, Detail: fmt.Sprintf(text, values...)}
}
