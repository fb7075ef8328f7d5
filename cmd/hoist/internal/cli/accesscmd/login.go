package accesscmd

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/signon"
)

const (
	signInTimeout       = 10 * time.Minute // time allowed for signing in
	codePropagationTime = 2 * time.Second  // time for a new code to reach every server behind an address
)

// Login returns the "hoist login" command.
func Login(a *command.App) *cobra.Command {
	var noBrowser bool
	c := &cobra.Command{
		Use:         "login",
		Annotations: command.Subject("URL", "addr"),
		Short:       "Sign in with your organisation's single sign-on (SSO)",
		Long: `Sign in through a browser, as in the web UI. Later commands to the same address use your session, for 12 hours or until hoist logout.
With --no-browser you open the printed URL yourself, which also works on another machine.`,
		Example: "  hoist login\n  hoist login https://flags.example.com\n  hoist login --no-browser",
		Args:    command.Takes(),
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
		return login(ctx, a, n, !noBrowser, c.InOrStdin())
	})
	c.Flags().BoolVar(&noBrowser, "no-browser", false, "print the sign-in URL instead of opening it")
	return a.Remote(c)
}

func login(ctx context.Context, a *command.App, n *remote.Node, open bool, in io.Reader) error {
	loginURL, err := fetchLoginURL(ctx, a, n)
	if err != nil {
		return err
	}
	t, err := newCallbackServer(ctx)
	if err != nil {
		return err
	}
	defer t.close()
	challenge := signon.ChallengeOf(t.verifier)
	address := loginURL + "?" + url.Values{"terminal": {t.port}, "state": {t.state}, "code_challenge": {challenge}}.Encode()
	a.Notef("the browser must show the code %s", signon.UserCode(challenge))
	if open {
		if err := openBrowser(ctx, address); err != nil {
			a.Notef("cannot open a browser (%v)", err)
			open = false
		}
	}
	if open {
		a.Notef("sign in with the browser; if none has opened, go to\n  %s", address)
	} else {
		a.Notef(
			"open this URL in a browser:\n  %s\na browser on another machine ends at a URL on 127.0.0.1 that it cannot load; paste that URL here",
			address,
		)
		go t.readPastedURL(a, in)
	}
	code, err := t.wait(ctx)
	if err != nil {
		return err
	}
	return openSession(ctx, a, n, code, t.verifier)
}

// fetchLoginURL returns the URL at which browsers start to sign in to the server.
func fetchLoginURL(ctx context.Context, a *command.App, n *remote.Node) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout) // plain HTTP requests have no default timeout
	defer cancel()
	response, err := n.Get(ctx, "/ui/session")
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // the body is fully read
	var reply struct{ Login string }
	if err := json.NewDecoder(io.LimitReader(response.Body, 1<<16)).Decode(&reply); err != nil || reply.Login == "" {
		return "", failure.New(
			"save a token with hoist context set --addr URL --token TOKEN; to set up sign-in, see docs/operations/sign-in.md",
			"%s does not support sign-in: it is an edge, or has no oidc_file",
			n.Addr,
		)
	}
	return reply.Login, nil
}

// callbackServer receives the browser's redirect on a loopback port.
type callbackServer struct {
	port, state string
	verifier    string // PKCE verifier (RFC 7636); sent only with the code, so an intercepted code is useless
	server      *http.Server
	callbacks   chan url.Values
}

func newCallbackServer(ctx context.Context) (*callbackServer, error) {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("listening for the browser: %w", err)
	}
	_, port, err := net.SplitHostPort(listener.Addr().String())
	if err != nil {
		return nil, err
	}
	t := &callbackServer{port: port, state: rand.Text(), verifier: signon.NewVerifier(), callbacks: make(chan url.Values, 1)}
	t.server = &http.Server{Handler: t, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = t.server.Serve(listener) }() // runs until close
	return t, nil
}

func (s *callbackServer) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // let the browser finish loading the response
	defer cancel()
	_ = s.server.Shutdown(ctx)
}

// ServeHTTP accepts the first callback for this sign-in. Any local process or page can send requests to the port.
func (s *callbackServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if !s.accept(r.URL) {
		http.Error(w, "this request does not belong to the current sign-in; run hoist login again", http.StatusNotFound)
		return
	}
	if r.URL.Query().Get("code") == "" {
		fmt.Fprintln(w, "You are not signed in. See the terminal for the reason.")
		return
	}
	fmt.Fprintln(w, "You are signed in. You can close this page and return to the terminal.")
}

// accept reports whether a URL is the callback of this sign-in, and if so delivers its query to wait.
func (s *callbackServer) accept(address *url.URL) bool {
	reply := address.Query()
	if address.Path != "/" || reply.Get("state") != s.state {
		return false
	}
	select {
	case s.callbacks <- reply:
	default: // the page was reloaded
	}
	return true
}

// readPastedURL reads lines from in until one is the callback URL.
func (s *callbackServer) readPastedURL(a *command.App, in io.Reader) {
	for lines := bufio.NewScanner(in); lines.Scan(); {
		text := strings.TrimSpace(lines.Text())
		if address, err := url.Parse(text); err == nil && s.accept(address) {
			return
		}
		if text != "" {
			a.Notef("invalid URL: expected one that begins with http://127.0.0.1:%s/?", s.port)
		}
	}
}

func (s *callbackServer) wait(ctx context.Context) (code string, err error) {
	select {
	case reply := <-s.callbacks:
		if code = reply.Get("code"); code == "" {
			return "", &failure.Error{Code: failure.ExitDenied, Message: cmp.Or(reply.Get("error"), "the browser returned no code")}
		}
		return code, nil
	case <-time.After(signInTimeout):
		return "", &failure.Error{Code: failure.ExitTimeout, Message: "the sign-in timed out after 10 minutes", Try: "hoist login"}
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// openSession exchanges the one-time code for a session and saves the session.
func openSession(ctx context.Context, a *command.App, n *remote.Node, code, verifier string) error {
	overridden := n.Token != "" && n.Token != remote.SavedToken(a.Variables, n.Addr)
	w := n.Target
	w.Token, w.Tenant = code, ""
	codeNode, err := remote.Dial(w)
	if err != nil {
		return err
	}
	var secret string
	for until := time.Now().Add(codePropagationTime); ; time.Sleep(100 * time.Millisecond) {
		var denied *failure.Error
		if secret, err = exchangeCode(ctx, a, codeNode, verifier); !errors.As(err, &denied) ||
			denied.Code != failure.ExitDenied || time.Now().After(until) {
			break
		}
	}
	if err != nil {
		return err
	}
	if err := remote.SaveSession(a.Variables, n.Addr, secret); err != nil {
		return failure.New("a writable home directory", "cannot save the session: %v", err)
	}
	w.Token = secret
	signedIn, err := remote.Dial(w)
	if err != nil {
		return err
	}
	self, err := signedIn.Tokens.Self(ctx, &hoistv1.SelfRequest{})
	if err != nil {
		return err
	}
	a.Notef("signed in to %s as %s, for 12 hours", n.Addr, self.GetActor().GetId())
	if overridden {
		a.Notef("but --token, HOIST_TOKEN or the token_file of your context takes precedence: remove it to use the session")
	}
	return nil
}

// exchangeCode returns a session for the code that n uses as its token.
func exchangeCode(ctx context.Context, a *command.App, n *remote.Node, verifier string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	response, err := n.Post(ctx, "/ui/session", `{"noCookies": true, "verifier": "`+verifier+`"}`)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // the body is fully read
	var reply struct{ Token, Detail string }
	if err := json.NewDecoder(io.LimitReader(response.Body, 1<<16)).Decode(&reply); err != nil {
		return "", fmt.Errorf("reading the response of %s: %w", n.Addr, err)
	}
	if reply.Token == "" {
		return "", &failure.Error{Code: failure.ExitDenied, Message: reply.Detail, Try: "hoist login"}
	}
	return reply.Token, nil
}

// Logout returns the "hoist logout" command.
func Logout(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "logout", Short: "End the session that hoist login started", Example: "  hoist logout", Args: command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			session := remote.SavedToken(a.Variables, n.Addr)
			if kind, _, err := model.ParseCredential(session); err != nil || kind != model.CredentialSession {
				a.Notef("you are not signed in to %s", n.Addr)
				return nil
			}
			w := n.Target
			w.Token, w.Tenant = session, ""
			sessionNode, err := remote.Dial(w)
			if err != nil {
				return err
			}
			// Delete the local copy even if the server cannot be reached.
			_, closeErr := sessionNode.Sessions.Close(ctx, &hoistv1.CloseSessionRequest{})
			if err := remote.ForgetSession(a.Variables, n.Addr, session); err != nil {
				return err
			}
			if closeErr != nil && connect.CodeOf(closeErr) != connect.CodeUnauthenticated {
				a.Notef("the session was deleted locally, but the server could not end it; it expires within 12 hours")
				return closeErr
			}
			a.Notef("signed out of %s", n.Addr)
			return nil
		}),
	}
	return a.Remote(c)
}
