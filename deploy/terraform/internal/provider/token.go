package provider

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// grantFields are the fields of a token that CreateTokenRequest and Token have in common. Tokens are immutable.
var grantFields = fieldsOf[hoistv1.CreateTokenRequest](map[string]trait{
	"kind":         required,
	"owner":        inherited,
	"action":       required,
	"flags":        required,
	"environments": restricts,
	"scope":        restricts,
	"origins":      restricts,
}, "expires_in_ms", "seed", "write").with(replaces)

var credentialFields = fieldList{
	tenantField,
	{name: "expires_in", traits: replaces, description: "The lifetime, such as 90d. Default: unlimited."},
	{name: "expires_at", traits: output, description: "When the token expires, in RFC 3339."},
	{name: "id", traits: output, description: "The ID of the token."},
	{
		name:        "secret",
		traits:      output | local | sensitive,
		description: "The token. It is null after an import, because the server does not store it.",
	},
}

var (
	tokenType = newTokenType("token", "A token. Any change replaces it.", false,
		slices.DeleteFunc(slices.Clone(grantFields), func(f field) bool { return f.name == "action" || f.name == "flags" }))
	triggerType = newTokenType("trigger",
		"A token with which an alert kills flags, or pauses or aborts their rollouts. Any change replaces it.", true,
		append(slices.DeleteFunc(slices.Clone(grantFields), func(f field) bool {
			return !slices.Contains([]string{"name", "owner", "action", "flags"}, f.name)
		}),
			field{name: "environment", traits: required | replaces, description: environmentField.description}))
)

// tokenCodec converts between the attributes of hoist_token or hoist_trigger and the messages of tokens.
type tokenCodec struct{ trigger bool }

func newTokenType(name, description string, trigger bool, fields fieldList) *objectType {
	c := tokenCodec{trigger}
	return &objectType{
		name:          name,
		description:   description,
		fields:        slices.Concat(fields, credentialFields),
		identity:      []string{"tenant", "id"},
		checksPartial: true,
		canonical:     c.canonical,
		check:         c.check,
		read:          c.read,
		put:           c.create,
		remove:        revokeToken,
	}
}

// request returns the request that creates the token in d.
func (c tokenCodec) request(d document) (*hoistv1.CreateTokenRequest, error) {
	r, err := decodeAs[hoistv1.CreateTokenRequest](grantFields, d)
	if err != nil {
		return nil, err
	}
	if c.trigger {
		r.Kind, r.Environments = string(model.TokenTrigger), []string{d.text("environment")}
	} else {
		kinds := model.TokenKinds()
		at := slices.IndexFunc(kinds, func(k model.TokenKind) bool { return k.DisplayName() == r.GetKind() && k != model.TokenTrigger })
		if at < 0 {
			return nil, evaluator.Problems{{Field: "/kind",
				Message: fmt.Sprintf("invalid kind %q: expected admin, server, client, edge or break-glass; a trigger is a hoist_trigger",
					r.GetKind())}}
		}
		r.Kind = string(kinds[at])
	}
	if d["expires_in"] != nil {
		lifetime, err := duration.Parse(d.text("expires_in"))
		r.ExpiresInMs = lifetime.Milliseconds()
		if err != nil || r.GetExpiresInMs() <= 0 {
			return nil, evaluator.Problems{{Field: "/expires_in", Message: "expected a positive duration with a unit, such as 12h or 90d"}}
		}
	}
	return r, nil
}

// check applies the server's checks of a grant that do not depend on other objects.
func (c tokenCodec) check(d document) error {
	r, err := c.request(d)
	if err != nil {
		return err
	}
	grant := model.Grant{
		Kind:         model.TokenKind(r.GetKind()),
		Name:         r.GetName(),
		Environments: r.GetEnvironments(),
		Everywhere:   r.GetEverywhere(),
		Role:         model.Role(r.GetRole()),
		Groups:       r.GetGroups(),
		Email:        r.GetEmail(),

		ActAs:   r.GetActAs(),
		Origins: r.GetOrigins(),
		Rate:    r.GetRate(),
		Action:  model.TriggerAction(r.GetAction()),
		Flags:   r.GetFlags(),
		Scope:   r.GetScope(),
		Owner:   cmp.Or(r.GetOwner(), "caller"),
	} // the server chooses the default
	return problemsError(grant.Check())
}

// grantMessage is a CreateTokenRequest or a Token.
type grantMessage interface {
	GetKind() string
	GetEnvironments() []string
}

func (c tokenCodec) document(m grantMessage, lifetimeMs int64) document {
	d := grantFields.decode(mustEncode(m))
	d["kind"] = mustEncode(model.TokenKind(m.GetKind()).DisplayName())
	if c.trigger && len(m.GetEnvironments()) > 0 {
		d["environment"] = mustEncode(m.GetEnvironments()[0])
	}
	if lifetimeMs > 0 {
		d["expires_in"] = mustEncode(model.Duration(lifetimeMs).String())
	}
	return d
}

func (c tokenCodec) canonical(d, reference document) (document, error) {
	r, err := c.request(d)
	if err != nil {
		return nil, err
	}
	r.Owner = cmp.Or(r.GetOwner(), reference.text("owner")) // an empty owner is an omitted one
	return c.document(r, r.GetExpiresInMs()), nil
}

// stored returns the definition and outputs of a token.
func (c tokenCodec) stored(t *hoistv1.Token) document {
	if t.GetExpires() == nil {
		return c.document(t, 0).with("id", mustEncode(t.GetId()))
	}
	expires := t.GetExpires().AsTime()
	d := c.document(t, expires.UnixMilli()-t.GetCreatedAt().AsTime().UnixMilli())
	d["id"], d["expires_at"] = mustEncode(t.GetId()), mustEncode(expires.Format(time.RFC3339))
	return d
}

// read treats a revoked or expired token as deleted, so that the next apply creates a new one.
func (c tokenCodec) read(ctx context.Context, a *api, declared document) (*snapshot, error) {
	got, err := a.tokens.Get(ctx, &hoistv1.GetTokenRequest{Id: declared.text("id"), Read: linearizable()})
	if err != nil {
		return nil, ignoreNotFound(err)
	}
	t := got.GetToken()
	if t.GetRevokedAt() != nil || t.GetExpires() != nil && !t.GetExpires().AsTime().After(time.Now()) {
		return nil, nil
	}
	if kind := model.TokenKind(t.GetKind()); (kind == model.TokenTrigger) != c.trigger {
		return nil, &rejection{
			"Token " + t.GetId() + " is " + kind.Article() + " token",
			"Import a trigger as hoist_trigger, and other tokens as hoist_token.",
		}
	}
	return &snapshot{definition: c.stored(t), revision: t.GetRevision(), memo: memo{Unknown: hasUnknownFields(t)}}, nil
}

func (c tokenCodec) create(ctx context.Context, a *api, w *write) error {
	r, err := c.request(w.planned)
	if err != nil {
		return err
	}
	r.Write, r.Seed = w.options(), make([]byte, 32) // with a seed, a retry returns the same secret
	rand.Read(r.Seed)                               // never returns an error
	done, err := a.tokens.Create(ctx, r)
	if err != nil {
		return err
	}
	w.record(done.GetReceipt())
	if w.dryRun {
		return nil
	}
	if done.GetToken() == nil {
		return &rejection{"The new token was revoked at once", "Apply again to create another."}
	}
	w.outputs = c.stored(done.GetToken()).with("secret", mustEncode(done.GetSecret()))
	return nil
}

func revokeToken(ctx context.Context, a *api, w *write) error {
	done, err := a.tokens.Revoke(ctx, &hoistv1.RevokeTokenRequest{
		Id:     w.prior.text("id"),
		Reason: "destroyed by Terraform",
		Write:  &hoistv1.WriteOptions{},
	})
	w.record(done.GetReceipt())
	return err
}
