package operations

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/warnings"
	"github.com/hoistflags/hoist/transport/wire"
)

// Tokens holds the operations on tokens. It generates the secrets; the log and the state hold only their hashes.
type Tokens struct{ *writer }

// Create creates a token. The secret is returned in the response and is never stored.
func (tokens Tokens) Create(ctx context.Context, req Request, r *hoistv1.CreateTokenRequest) (*hoistv1.TokenSecret, error) {
	text, id, digest, err := newSecret(model.TokenKind(r.GetKind()), r.GetSeed())
	if err != nil {
		return nil, err
	}
	if isWorkloadOwner(r.GetOwner()) && isPersonal(r) {
		return nil, &model.Error{
			Kind: model.KindInvalid, Op: fsm.CreateToken{}.Verb(), Target: "owner",
			Detail: "the prefix workload: is reserved for workload bindings; name the user who owns the token",
		}
	}
	owner := req.Caller.Actor.ID
	if req.Caller.Actor.Kind == model.ActorWorkload { // its ID names one run
		owner = req.Caller.Actor.Owner
	}
	if model.TokenKind(r.GetKind()) == model.TokenTrigger { // audit events must not attribute an alert's kill to the token's creator
		owner = cmp.Or(r.GetName(), id)
	}
	create := fsm.CreateToken{
		ID:     id,
		Digest: digest,
		For:    model.Duration(r.GetExpiresInMs()),
		Grant: model.Grant{
			Tenant: req.Caller.Tenant, Kind: model.TokenKind(r.GetKind()), Name: r.GetName(),
			Environments: r.GetEnvironments(), Everywhere: r.GetEverywhere(),
			Role: model.Role(r.GetRole()), Groups: r.GetGroups(), Owner: cmp.Or(r.GetOwner(), owner), Email: r.GetEmail(),
			ActAs: r.GetActAs(), Origins: r.GetOrigins(), Rate: r.GetRate(),
			Action: model.TriggerAction(r.GetAction()), Flags: r.GetFlags(),
			Scope: r.GetScope(),
		},
	}
	out, err := tokens.issueToken(ctx, req, text, commandBuilder{build: func(*fsm.State) (fsm.Command, error) {
		return create, cmp.Or(checkOwnerIsNamed(r, owner), checkEndsWithCreator(r, req.Caller, time.Now()))
	}})
	if err != nil {
		return nil, err
	}
	addWarnings(out.GetReceipt(), warnings.OfScope(tokens.store.State(), req.Caller.Tenant, r.GetEnvironments(), r.GetScope())...)
	return out, nil
}

// isPersonal reports whether the requested token is one that acts as its owner.
func isPersonal(r *hoistv1.CreateTokenRequest) bool {
	return (&fsm.Token{Grant: model.Grant{Kind: model.TokenKind(r.GetKind())}}).Personal()
}

// checkOwnerIsNamed rejects an operator's token with a name but no owner. It would act as the caller, whomever its name suggests.
func checkOwnerIsNamed(r *hoistv1.CreateTokenRequest, caller string) error {
	if !isPersonal(r) || r.GetName() == "" || r.GetOwner() != "" {
		return nil
	}
	return &model.Error{
		Kind: model.KindInvalid, Op: fsm.CreateToken{}.Verb(), Target: "owner",
		Detail: fmt.Sprintf("a token acts as its owner, not as its name, so a named token needs an owner: "+
			"pass --owner %.64q if that is its user, or --owner %q for a token of your own", r.GetName(), caller),
	}
}

// checkEndsWithCreator rejects an operator's token that would outlast the caller's stored token. The token of an SSO user has no expiry:
// only its sessions have one, which says nothing about how long the user is an admin.
func checkEndsWithCreator(r *hoistv1.CreateTokenRequest, caller auth.Caller, now time.Time) error {
	if !isPersonal(r) || caller.Token == nil || caller.Token.Record.Expires == 0 {
		return nil
	}
	end := caller.Token.Record.Expires
	remaining := end - now.UnixMilli()
	if lifetime := r.GetExpiresInMs(); lifetime != 0 && lifetime <= remaining {
		return nil
	}
	return &model.Error{
		Kind: model.KindDenied, Op: fsm.CreateToken{}.Verb(), Target: "expiry",
		Detail: fmt.Sprintf("your token expires at %s, and cannot create an operator's token that lasts longer: "+
			"choose an earlier expiry with --expires, or ask an admin whose token lasts longer", problem.TimeText(end)),
	}
}

// Revoke revokes a token. Its open streams end within seconds, on servers and edges. The tokens that it has created stay valid.
func (tokens Tokens) Revoke(ctx context.Context, req Request, r *hoistv1.RevokeTokenRequest) (*hoistv1.RevokeTokenResponse, error) {
	receipt, err := tokens.write(ctx, req, fixedCommand(
		fsm.RevokeToken{Tenant: req.Caller.Tenant, ID: r.GetId(), Reason: r.GetReason(), DismissClients: r.GetDismissClients()}))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.RevokeTokenResponse{Receipt: receipt}
	if t, ok := tokens.store.State().Token(r.GetId()); ok {
		out.Token = tokenAfter(t, receipt)
		if req.Caller.IsOperator() || tokens.auth.NoAuth { // an application that revokes its own token may not list clients
			addWarnings(receipt, warnings.OfLastAdmin(tokens.store.State(), t.ID, req.Caller.Actor)...) // only a dry run leaves it valid
			addWarnings(receipt, tokens.checker.OfRevocation(ctx, tokens.store.State(), t)...)
			addWarnings(receipt, warnings.OfCreatedTokens(tokens.store.State(), t, req.Caller.Actor, time.Now())...)
		}
	}
	return out, nil
}

// issueToken proposes the token and returns its secret. A retry with the same seed returns the same secret.
func (tokens Tokens) issueToken(ctx context.Context, req Request, text string, builder commandBuilder) (*hoistv1.TokenSecret, error) {
	receipt, err := tokens.write(ctx, req, builder)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.TokenSecret{Receipt: receipt}
	_, id, err := model.ParseCredential(text)
	if err != nil {
		return nil, err
	}
	if t, ok := tokens.store.State().Token(id); ok && !receipt.GetDryRun() {
		out.Secret, out.Token = text, tokenAfter(t, receipt)
	}
	return out, nil
}

// tokenAfter returns the token as of the receipt's write, or nil if it has changed since.
func tokenAfter(t *fsm.Token, receipt *hoistv1.Receipt) *hoistv1.Token {
	if t.Revision > receipt.GetRevision() {
		return nil
	}
	return wire.EncodeToken(t)
}
