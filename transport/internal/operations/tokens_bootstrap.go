package operations

import (
	"cmp"
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/bootstrap"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Bootstrap creates the first token, or another like it. Instead of a token, the caller sends the server's secret, which is then renewed.
func (tokens Tokens) Bootstrap(
	ctx context.Context, req Request, r *hoistv1.BootstrapTokenRequest, secret *bootstrap.Secret,
) (*hoistv1.TokenSecret, error) {
	req.anonymous = true
	text, id, digest, err := newSecret(model.TokenAdmin, r.GetSeed())
	if err != nil {
		return nil, err
	}
	state, hasSecret := tokens.store.State(), secret.Matches(r.GetSecret())
	switch existing, exists := state.Token(id); {
	case exists && existing.Digest == digest: // a retry: its secret is used up, but its seed is as good as the token
	case state.Bootstrapped() && !r.GetRecover(): // the call will fail; a dry run keeps unauthenticated callers out of the log
		req.Options = &hoistv1.WriteOptions{RequestId: req.Options.GetRequestId(), DryRun: true}
	case !hasSecret && !tokens.auth.NoAuth:
		return nil, wrongSecretError(secret)
	}
	owner := cmp.Or(r.GetOwner(), "admin")
	var c fsm.Command = fsm.BootstrapToken{ID: id, Digest: digest, Owner: owner}
	if r.GetRecover() {
		c = fsm.CreateToken{ID: id, Digest: digest, Recovery: true, Grant: model.Grant{
			Tenant:     fsm.DefaultTenant,
			Kind:       model.TokenAdmin,
			Name:       fsm.RecoveryTokenName,
			Everywhere: true,
			Role:       model.RoleAdmin,
			Owner:      owner,
		}}
	}
	out, err := tokens.issueToken(ctx, req, text, fixedCommand(c))
	if hasSecret && out.GetSecret() != "" {
		secret.Renew()
	}
	return out, err
}

func wrongSecretError(secret *bootstrap.Secret) error {
	e := &model.Error{Kind: model.KindDenied, Op: fsm.BootstrapToken{}.Verb(), Target: "the cluster",
		Detail: "this server has no data directory, so only the process that started it can create such a token"}
	switch path, err := secret.Publish(); {
	case err != nil:
		e.Detail = "this server cannot write its secret: " + err.Error() + "; remove the cause, or use another server"
	case path != "":
		e.Code, e.Object = bootstrap.ErrorCode, model.Target{Object: bootstrap.ObjectKind, Key: path}
		e.Detail = "the request lacks the current secret from " + path + "; run the command on the machine of the server that it calls"
	}
	return e
}
