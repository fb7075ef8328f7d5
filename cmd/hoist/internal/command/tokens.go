// This file creates the initial tokens of "hoist dev", the demo and the benchmarks.

package command

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"io"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/system/bootstrap"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// Tokens holds the tokens that dev and demo create, one per kind.
type Tokens struct {
	Admin  string `yaml:"admin"`  // has all permissions
	Server string `yaml:"server"` // evaluates all flags of dev
	Client string `yaml:"client"` // evaluates the client-visible flags of dev from a localhost origin

	Seed string `yaml:"seed,omitempty"` // hex; lets an in-memory server recreate the same tokens
}

// Lines returns the tokens, one per line. The second part of each token shows its kind.
func (t *Tokens) Lines() string { return t.Admin + "\n" + t.Server + "\n" + t.Client + "\n" }

// MakeTokens waits for a leader, bootstraps the first token of a new cluster, and uses it to create the others. The same seed yields the
// same tokens, so an in-memory server can recreate them after a restart. If secret is empty, it is read from the server's file.
func MakeTokens(ctx context.Context, w remote.Target, seed []byte, secret string) (*Tokens, error) {
	n, err := remote.Dial(w)
	if err != nil {
		return nil, err
	}
	app := &App{Timeout: 30 * time.Second, Stderr: io.Discard, Stdout: io.Discard}
	first, err := Bootstrap(ctx, app, n, &hoistv1.BootstrapTokenRequest{Seed: deriveSeed(seed, "admin"), Secret: secret})
	if err != nil {
		return nil, err
	}
	out := &Tokens{Admin: first.GetSecret()}
	w.Token = out.Admin
	if n, err = remote.Dial(w); err != nil {
		return nil, err
	}
	for into, request := range map[*string]*hoistv1.CreateTokenRequest{
		&out.Server: {Kind: "srv", Name: "a backend", Environments: []string{remote.DefaultEnvironment}, Seed: deriveSeed(seed, "server")},
		&out.Client: {
			Kind:         "cli",
			Name:         "a web page on this machine",
			Environments: []string{remote.DefaultEnvironment},
			Seed:         deriveSeed(seed, "client"),
			Origins:      []string{"http://localhost:*", "http://127.0.0.1:*"},
		},
	} {
		made, err := Send(ctx, app, &Writing{Comment: "made for trying hoist"},
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.TokenSecret, error) {
				request.Write = o
				return n.Tokens.Create(ctx, request)
			})
		if err != nil {
			return nil, err
		}
		*into = made.GetSecret()
	}
	return out, nil
}

// Bootstrap sends a request for an admin token, and waits for a cluster that is starting. If the server names the file with its secret,
// Bootstrap reads that and repeats the request.
func Bootstrap(ctx context.Context, a *App, n *remote.Node, r *hoistv1.BootstrapTokenRequest) (*hoistv1.TokenSecret, error) {
	call := func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.TokenSecret, error) {
		r.Write = o
		return n.Tokens.Bootstrap(ctx, r)
	}
	created, err := SendAwaitingLeader(ctx, a, call)
	detail := client.Info(err).GetDetail()
	if detail.GetCode() != bootstrap.ErrorCode {
		return created, err
	}
	r.Secret, err = bootstrap.Read(strings.TrimPrefix(detail.GetObject(), bootstrap.ObjectKind+"/"))
	if err != nil {
		return nil, &failure.Error{Code: failure.ExitDenied, Message: "cannot read the server's secret: " + err.Error(),
			Try: "run this on the server's machine or in its container, as the server's user or with sudo"}
	}
	return SendAwaitingLeader(ctx, a, call)
}

// NewSeed returns the random bytes from which a token is derived. The client generates them, so that a retry after a lost response returns
// the same token.
func NewSeed() []byte {
	seed := make([]byte, 32)
	rand.Read(seed) // never returns an error; it crashes the process instead
	return seed
}

// deriveSeed derives one token's seed from the common seed, so that no token reveals anything about another.
func deriveSeed(seed []byte, purpose string) []byte {
	mac := hmac.New(sha256.New, seed)
	mac.Write([]byte(purpose))
	return mac.Sum(nil)
}

// SendAwaitingLeader is Send for a cluster that is starting: it also retries while no server is reachable or there is no leader.
func SendAwaitingLeader[T writeResponse](
	ctx context.Context, a *App, call func(context.Context, *hoistv1.WriteOptions) (T, error),
) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	return call(remote.WithRetries(ctx, remote.Retries{AwaitCluster: true}), (&Writing{}).options())
}
