package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/rest"
)

// Token returns the "hoist token" command.
func Token(a *command.App) *cobra.Command {
	c := command.Noun("token", "Create, list and revoke tokens",
		"  hoist token create --kind server -e production --name checkout-service", []string{"tokens"},
		tokenBootstrapCommand(a), tokenRecoverCommand(a),
		tokenCreateCommand(a), tokenListCommand(a), tokenShowCommand(a), tokenRevokeCommand(a))
	c.Long = `A token identifies the caller and grants permissions. The kinds are:

  admin        operators and their automation; --role is viewer, editor, approver, operator or admin, each including the preceding roles
  server       backends: evaluates and subscribes to all flags of one environment
  client       browsers and mobile apps: evaluates the client-visible flags of one environment, from the origins in --origin
  edge         edges: subscribes to environments
  break-glass  emergencies: reads, kills and aborts, always with a reason
  trigger      alerting systems: performs the one --action on the flags in --flag, and nothing else

The secret is printed once, on standard output, and is not stored. If it is lost, revoke the token and create another.`
	return c
}

// tokenBootstrapCommand retries until a leader responds or --timeout expires, so it can run right after the first server starts.
func tokenBootstrapCommand(a *command.App) *cobra.Command {
	var owner string
	c := &cobra.Command{
		Use:   "bootstrap",
		Short: "Create the first token of a new cluster, with all permissions",
		Long: `Create the first token of a new cluster, with the admin role for every tenant. This works once.
Use the token to create other tokens, and protect it like a root password. If it is lost, use hoist token recover.

Instead of a token, the command sends the secret from bootstrap.secret in the data directory of the server in --addr. Run it on that
server's machine or in its container, as the server's user or with sudo.`,
		Example: "  export HOIST_TOKEN=$(hoist token bootstrap)\n  hoist token bootstrap --owner ann -o json",
		Args:    command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			created, err := command.Bootstrap(ctx, a, n, &hoistv1.BootstrapTokenRequest{Owner: owner, Seed: command.NewSeed()})
			if client.Info(err).GetCode() == "EXISTS" {
				f := failure.From(err)
				f.Try = "hoist token create --kind admin --role admin, with the first token in HOIST_TOKEN, or hoist token recover"
				f.Message = "the cluster already has its first token"
				return f
			}
			if err != nil {
				return err
			}
			return showSecret(a, created)
		}),
	}
	c.Flags().StringVar(&owner, "owner", "", "user who owns the token (default admin)")
	return a.Printing(a.Remote(c), "table", "json", "yaml")
}

func tokenRecoverCommand(a *command.App) *cobra.Command {
	var owner string
	c := &cobra.Command{
		Use:   "recover",
		Short: "Create an admin token with a server's files instead of a token",
		Long: `Create a token with the admin role for every tenant, after the last such token was lost or revoked.
Like hoist token bootstrap, it reads bootstrap.secret in the data directory of the server in --addr. The servers keep running.

A lost token stays valid until you revoke it with hoist token revoke ID.`,
		Example: "  export HOIST_TOKEN=$(hoist token recover --owner ann)",
		Args:    command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			created, err := command.Bootstrap(
				ctx,
				a,
				n,
				&hoistv1.BootstrapTokenRequest{Owner: owner, Seed: command.NewSeed(), Recover: true},
			)
			if err != nil {
				return err
			}
			return showSecret(a, created)
		}),
	}
	c.Flags().StringVar(&owner, "owner", "", "user who owns the token (default admin)")
	return a.Printing(a.Remote(c), "table", "json", "yaml")
}

// showSecret prints only the secret to standard output, so that a shell can assign it to a variable. The description goes to standard
// error.
func showSecret(a *command.App, created *hoistv1.TokenSecret) error {
	if a.Output != "table" {
		return a.ShowMessage(created)
	}
	if created.GetReceipt().GetDryRun() {
		fmt.Fprintln(a.Stdout, "the token would be created (dry run, nothing changed)")
		return nil
	}
	t := created.GetToken()
	validity := tokenScopeText(t)
	if t.GetExpires() != nil {
		validity += " until " + output.Time(t.GetExpires())
	}
	kind, role := kindAndRole(t)
	if t.GetRole() != "" {
		kind = "kind " + kind + ", role " + role
	}
	a.Notef("created token %s (%s) for %s, valid in %s; its secret cannot be read again", t.GetId(), kind, t.GetOwner(), validity)
	fmt.Fprintln(a.Stdout, created.GetSecret())
	if t.GetAction() != "" {
		a.Notef("POST alerts to %s on a server, with the token in the Authorization header or as ?token=", rest.TriggerPath)
	}
	return nil
}

// parseTokenKind returns the short form of a token kind, which the API and the secrets use. It accepts both the long and the short form.
func parseTokenKind(name string) (short string, known bool) {
	for _, kind := range model.TokenKinds() {
		if name == kind.DisplayName() || name == string(kind) {
			return string(kind), true
		}
	}
	return name, false
}

// kindAndRole returns the cells KIND and ROLE of a token. The details of its permissions follow its role, or its kind if it has no role.
func kindAndRole(t *hoistv1.Token) (kind, role string) {
	kind = model.TokenKind(t.GetKind()).DisplayName()
	if t.GetRole() == "" {
		return kind + permissionDetails(t), "-"
	}
	return kind, t.GetRole() + permissionDetails(t)
}

// permissionDetails returns what limits or extends the permissions of a token. Each part starts with a comma.
func permissionDetails(t *hoistv1.Token) (text string) {
	if t.GetReviewed() {
		text += ", reviewed"
	}
	if len(t.GetScope()) > 0 {
		text += ", scope " + strings.Join(t.GetScope(), " ")
	}
	for _, r := range t.GetScopedRoles() {
		text += ", " + r.GetRole() + " of " + strings.Join(r.GetScope(), " ")
		if len(r.GetEnvironments()) > 0 {
			text += " in " + strings.Join(r.GetEnvironments(), " ")
		}
	}
	if t.GetAction() != "" {
		text += ", " + t.GetAction() + " " + strings.Join(t.GetFlags(), " ")
	}
	return text
}

// tokenScopeText describes the tenants and environments in which a token is valid.
func tokenScopeText(t *hoistv1.Token) string {
	switch {
	case t.GetEverywhere():
		return "every tenant"
	case len(t.GetEnvironments()) == 0:
		return "every environment of tenant " + t.GetTenant()
	}
	return strings.Join(t.GetEnvironments(), ", ")
}

func tokenCreateCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	request := &hoistv1.CreateTokenRequest{}
	var expires time.Duration
	c := &cobra.Command{
		Use: "create", Annotations: command.Subject("NAME", "name"), Short: "Create a token and print its secret once",
		Example: `  hoist token create --kind server -e production --name checkout-service
  hoist token create --kind admin --role editor --owner ann --email ann@example.com --expires 90d
  hoist token create --kind admin --role editor --owner bob --scope owner:payments --scope 'key:checkout.*'
  hoist token create --kind client -e production --origin https://app.example.com
  hoist token create --kind edge -e staging,production --name edge-berlin
  hoist token create --kind trigger -e production --action kill --flag checkout --name checkout-errors
  hoist token create --kind admin --role operator --act-as --name gateway --owner platform`,
		Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if request.Kind == "" && request.Role == "" {
				return &failure.Error{Code: failure.ExitUsage, Message: "--kind is missing",
					Try: "--kind server for a backend, --kind client for a browser, or --role editor for an operator or CI"}
			}
			var known bool
			request.Kind, known = parseTokenKind(cmp.Or(request.Kind, "admin")) // no other kind has roles
			if !known {
				return &failure.Error{
					Code: failure.ExitUsage,
					Message: fmt.Sprintf("invalid token kind %q: expected admin, server, client, edge, break-glass or trigger",
						request.Kind),
					Try: "hoist help token describes each kind",
				}
			}
			if model.TokenKind(request.Kind).DisplayName() == "admin" && request.Role == "" {
				return failure.New("--role viewer, editor, approver, operator or admin", "an admin token needs --role")
			}
			if err := input.CheckGroups("group", request.Groups); err != nil {
				return err
			}
			if cmd.Flags().Changed("scope") && len(request.Scope) == 0 { // an unset shell variable must not yield an unrestricted token
				return &failure.Error{
					Code:    failure.ExitUsage,
					Message: "--scope is empty: expected key:PATTERN or owner:NAME",
					Try:     "omit --scope for an unrestricted token",
				}
			}
			// Read the option before Connect fills in its default: a token is limited to environments only if they are given explicitly.
			// Server, client and trigger tokens require an environment, so they get the default below.
			request.Environments = input.SplitList(a.Target.Environment)
			n, err := a.Connect()
			if err != nil {
				return err
			}
			if request.Kind == "srv" || request.Kind == "cli" || request.Kind == "trg" {
				request.Environments = input.SplitList(n.Environment)
			}
			// The server derives the secret from this seed, so a retry after a lost response returns the same token.
			request.ExpiresInMs, request.Seed = expires.Milliseconds(), command.NewSeed()
			created, err := command.Send(cmd.Context(), a, w,
				func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.TokenSecret, error) {
					request.Write = o
					return n.Tokens.Create(ctx, request)
				})
			if err != nil {
				return err
			}
			return showSecret(a, created)
		},
	}
	f := c.Flags()
	f.StringVar(&request.Kind, "kind", "",
		"admin (operators and CI; needs --role), server (backend SDKs), client (browsers and apps), edge, break-glass or trigger (alerts)")
	f.StringVar(&request.Action, "action", "", "action of a trigger token: kill its flags, or pause or abort their rollouts")
	f.StringSliceVar(&request.Flags, "flag", nil, "flags on which a trigger token acts, repeatable or separated by commas")
	f.StringVar(&request.Role, "role", "", "viewer, editor, approver, operator or admin; implies --kind admin")
	f.StringVar(&request.Name, "name", "", "display name")
	f.StringVar(&request.Owner, "owner", "",
		"user who owns the token and as whom it acts (default: you, or a trigger's name; a named operator's token needs it)")
	f.StringVar(&request.Email, "email", "", "email address of the owner")
	f.StringSliceVar(&request.Groups, "group", nil, "approver groups of the owner, repeatable or separated by commas")
	f.StringSliceVar(&request.Scope, "scope", nil,
		"limit an admin, server or client token to key:PATTERN or owner:NAME, repeatable or separated by commas")
	f.StringSliceVar(&request.Origins, "origin", nil, "origins that may use a client token, for example https://app.example.com")
	f.Uint32Var(&request.Rate, "rate", 0, "rate limit of a server or client token, in evaluations per second on each server (0: no limit)")
	input.DurationFlag(f, &expires, "expires", 0, 0, "lifetime of the token, such as 30d, or its last day (0: until it is revoked)")
	command.AcceptTime(c, "expires", input.EndTime)
	f.BoolVar(&request.ActAs, "act-as", false, "allow the token to act for the user in X-User-ID; for gateways")
	f.BoolVar(&request.Everywhere, "everywhere", false, "make the token valid for every tenant and for cluster commands")
	c, w = a.Changing(c, fsm.CreateToken{})
	f.Lookup("env").
		Usage = "environments of the token, separated by commas (server, client and trigger: exactly one; other kinds: all by default)"
	return c
}

func tokenListCommand(a *command.App) *cobra.Command {
	var includeInactive bool
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the tokens of the tenant, newest first",
		Example: "  hoist token list\n  hoist token list --all -o wide", Args: command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			all, err := n.Tokens.List(ctx, &hoistv1.ListTokensRequest{Ended: includeInactive})
			if err != nil {
				return err
			}
			defer noteMissingUse(a, all.GetMissingServers(), all.GetTokens())
			return a.ShowList(tokenView(all, all.GetTokens()), "No tokens found.")
		}),
	}
	c.Flags().BoolVar(&includeInactive, "all", false, "include revoked and expired tokens")
	return a.Printing(a.Remote(c), output.ListFormats...)
}

func tokenShowCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "show [ID]", Aliases: []string{"get"}, Short: "Show the permissions and expiry of a token, by default your own",
		Example: "  hoist token show 4Jk2mPq8sTvX -o yaml", Args: command.Between(0, "ID"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			if len(args) == 0 {
				return showCaller(ctx, a, n)
			}
			token, err := n.Tokens.Get(ctx, &hoistv1.GetTokenRequest{Id: tokenID(args[0])})
			if err != nil {
				return err
			}
			defer noteMissingUse(a, token.GetMissingServers(), nil)
			return a.Show(tokenView(token, []*hoistv1.Token{token.GetToken()}))
		}),
	}
	return a.Printing(a.Remote(c), output.ListFormats...)
}

// tokenID returns the ID of a token. It also accepts a whole token, whose third part is the ID, so that a pasted secret is not sent to the
// server.
func tokenID(text string) string {
	if parts := strings.Split(text, "_"); len(parts) == 4 && parts[0] == "hst" {
		return parts[2]
	}
	return text
}

func tokenRevokeCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var reason string
	var dismissClients bool
	c := &cobra.Command{
		Use: "revoke ID", Short: "Permanently revoke a token; its open streams end within seconds",
		Long: `Permanently revoke a token, and name the clients that use it. Its open streams end within seconds. The tokens that it
has created stay valid, and are listed.

An application or edge with a revoked token keeps serving its last flags, and gets no kills. While it keeps calling, hoist clients lists it
as rejected, and --wait-for clients fails. If the callers are not yours, repeat the command with --dismiss-clients.`,
		Example: `  hoist token revoke checkout-service --reason "leaked"`, Args: command.Takes("ID"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			id := tokenID(args[0])
			err := awaitOwnRevocation(ctx, a, n, w, id, func() error {
				return command.Write(ctx, a, n, w, "token "+id+" revoked",
					func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.RevokeTokenResponse, error) {
						return n.Tokens.Revoke(ctx,
							&hoistv1.RevokeTokenRequest{Id: id, Reason: reason, DismissClients: dismissClients, Write: o})
					})
			})
			if problems := client.Info(err).GetProblems(); len(problems) == 1 && problems[0].GetField() == "/id" {
				return failure.New("hoist token list"+a.Target.Options, "no such token: no valid token has this name or ID")
			}
			return err
		}),
	}
	c.Flags().StringVar(&reason, "reason", "", "reason, recorded with the token and in the audit log")
	c.Flags().BoolVar(&dismissClients, "dismiss-clients", false,
		"stop listing the token's callers as clients, so that they cannot fail waits")
	c, w = a.ChangingAnywhere(command.Confirming(c, "revoking the last admin token"), fsm.RevokeToken{})
	return c
}

// noteMissingUse warns that tokens may be in use although no use is listed.
func noteMissingUse(a *command.App, missingServers []string, tokens []*hoistv1.Token) {
	if len(missingServers) > 0 {
		a.Notef("warning: the last use may be later than shown, because these servers did not report it: %s",
			strings.Join(missingServers, ", "))
	}
	isEdge := func(t *hoistv1.Token) bool { return t.GetKind() == string(model.TokenEdge) }
	if a.ShowsTable() && slices.ContainsFunc(tokens, isEdge) {
		a.Notef("note: LAST USED does not cover requests to edges; hoist clients lists the SDKs that are connected to them")
	}
}

// claimsText describes the workloads that a binding admits. It returns "" for other tokens.
func claimsText(t *hoistv1.Token) string {
	var terms []string
	for _, name := range slices.Sorted(maps.Keys(t.GetClaims())) {
		terms = append(terms, name+"="+t.GetClaims()[name])
	}
	return strings.Join(terms, " ")
}

func tokenView(message proto.Message, list []*hoistv1.Token) output.View {
	v := output.View{
		Message: message,
		Header: []string{"ID", "KIND", "ROLE", "FOR", "OWNER", "NAME", "EXPIRES", "LAST USED",
			"CLAIMS", "CREATED", "BY", "GROUPS", "ISSUER"},
		Wide: 5,
	}
	if slices.ContainsFunc(list, func(t *hoistv1.Token) bool { return len(t.GetClaims()) > 0 }) {
		v.Wide--
	}
	for _, t := range list {
		expiry := "never"
		switch {
		case t.GetRevokedAt() != nil:
			expiry = strings.TrimSuffix("revoked "+output.Time(t.GetRevokedAt())+": "+t.GetReason(), ": ")
		case t.GetExpires() != nil:
			expiry = t.GetExpires().AsTime().Format(time.RFC3339)
		}
		v.Names = append(v.Names, t.GetId())
		kind, role := kindAndRole(t)
		v.Rows = append(v.Rows, []string{t.GetId(), kind, role, tokenScopeText(t), t.GetOwner(), t.GetName(), expiry,
			output.Time(t.GetLastUsed()), claimsText(t),
			t.GetCreatedAt().AsTime().Format(time.RFC3339), cmp.Or(t.GetCreatedBy().GetId(),
				t.GetCreatedBy().GetKind()), strings.Join(t.GetGroups(), ","), t.GetIssuer()})
	}
	return v
}
