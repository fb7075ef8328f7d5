package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Member returns the "hoist member" command.
func Member(a *command.App) *cobra.Command {
	return command.Noun("member", "List and offboard the users of a tenant", "  hoist member list", []string{"members"},
		memberListCommand(a), memberOffboardCommand(a))
}

func memberListCommand(a *command.App) *cobra.Command {
	request := &hoistv1.ListTenantMembersRequest{}
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the users of the tenant with roles, tokens, sessions and last activity",
		Long: `List the users who own a valid token or have signed in, and those who have pending work through a gateway.

LAST ACTIVITY is the user's newest audit event in the tenant: a write that changed something, a sign-in or a sign-out. Reads and
evaluations do not count.`,
		Example: "  hoist member list\n  hoist member list --all -o wide", Args: command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			all, err := n.Members.List(ctx, request)
			if err != nil {
				return err
			}
			v := output.View{Message: all, Wide: 3,
				Header: []string{"USER", "ROLES", "GROUPS", "TOKENS", "SESSIONS", "LAST ACTIVITY", "EMAIL", "SIGN-IN", "TOKEN IDS"}}
			for _, m := range all.GetMembers() {
				var roles, ids []string
				for _, t := range m.GetTokens() {
					roles, ids = append(roles, describeRoles(t)...), append(ids, t.GetId())
				}
				for environment, role := range m.GetEnvironmentRoles() {
					roles = append(roles, role+" in "+environment)
				}
				slices.Sort(roles)
				activity := "none recorded"
				if m.GetLastActivity() != nil {
					activity = output.Time(m.GetLastActivity())
				}
				v.Names = append(v.Names, m.GetUser())
				v.Rows = append(v.Rows, []string{
					m.GetUser(), strings.Join(slices.Compact(roles), "; "), strings.Join(m.GetGroups(), ","), countByKind(m.GetTokens()),
					strconv.Itoa(len(m.GetSessions())), activity, strings.Join(m.GetEmails(), ","), m.GetIssuer(), strings.Join(ids, ","),
				})
			}
			return a.ShowList(v, "No members found.")
		}),
	}
	c.Flags().BoolVar(&request.All, "all", false, "include users whose tokens are all revoked or expired")
	return a.Printing(a.Remote(c), output.ListFormats...)
}

// describeRoles describes the roles of a token with their limits, such as "editor in dev for owner:payments".
func describeRoles(t *hoistv1.Token) (roles []string) {
	describe := func(role string, environments, scope []string) string {
		if len(environments) > 0 {
			role += " in " + strings.Join(environments, ",")
		}
		if len(scope) > 0 {
			role += " for " + strings.Join(scope, ",")
		}
		return role
	}
	if t.GetEverywhere() {
		roles = append(roles, t.GetRole()+" of every tenant")
	} else if t.GetRole() != "" {
		roles = append(roles, describe(t.GetRole(), t.GetEnvironments(), t.GetScope()))
	}
	for _, scoped := range t.GetScopedRoles() {
		roles = append(roles, describe(scoped.GetRole(), scoped.GetEnvironments(), scoped.GetScope()))
	}
	return roles
}

// countByKind returns text such as "2 admin, 1 server".
func countByKind(tokens []*hoistv1.Token) string {
	var parts []string
	for _, kind := range model.TokenKinds() {
		if n := len(slices.DeleteFunc(slices.Clone(tokens), func(t *hoistv1.Token) bool { return t.GetKind() != string(kind) })); n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, kind.DisplayName()))
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

func memberOffboardCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var reason string
	c := &cobra.Command{
		Use:   "offboard USER",
		Short: "Revoke a user's personal tokens and sessions, and list the service tokens to replace",
		Long: `Revoke the admin and break-glass tokens of a user, named by name or email address, in one write. Their sessions and open streams end,
and the user's pending approvals stop counting. This cannot be undone; --dry-run shows the effect.

Server, client, edge and trigger tokens stay valid, because applications use them. They are listed with the user's schedules and change
requests. Also disable the user at the identity provider.`,
		Example: "  hoist member offboard ann@example.com --dry-run\n  hoist member offboard ann --reason \"left the company\"",
		Args:    command.Takes("USER"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			offboard := func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.OffboardMemberResponse, error) {
				return n.Members.Offboard(ctx, &hoistv1.OffboardMemberRequest{User: args[0], Reason: reason, Write: o})
			}
			response, err := command.Send(ctx, a, w, offboard)
			if err != nil {
				return err
			}
			if response.GetReport() == nil {
				a.Notef("the first response was lost; run the command again to list the service tokens and pending work that remain")
			}
			result := " offboarded"
			if !response.GetReceipt().GetChanged() && !w.DryRun {
				result = " has no personal tokens or sessions to revoke"
			}
			err = a.Report(ctx, n, w, response, "user "+output.Escaped(args[0], "")+result)
			if a.Output == "table" && response.GetReport() != nil {
				printOffboardReport(a, response.GetReport(), w.DryRun)
			}
			return err
		}),
	}
	c.Flags().StringVar(&reason, "reason", "", "reason, recorded with the tokens and in the audit log")
	c, w = a.ChangingAnywhere(c, fsm.OffboardMember{})
	return c
}

func printOffboardReport(a *command.App, r *hoistv1.OffboardReport, dryRun bool) {
	line := func(format string, args ...any) {
		fmt.Fprintln(a.Stdout, output.Escaped(fmt.Sprintf(format, args...), "\n"))
	}
	tokens := func(title string, list []*hoistv1.Token) {
		if len(list) == 0 {
			return
		}
		var rows [][]string
		for _, t := range list {
			kind, role := kindAndRole(t)
			rows = append(rows, []string{t.GetId(), kind, role, tokenScopeText(t), t.GetOwner(), t.GetName()})
		}
		line("\n%s", title)
		output.Table(a.Stdout, []string{"ID", "KIND", "ROLE", "FOR", "OWNER", "NAME"}, rows)
	}
	items := func(title string, list []*hoistv1.PendingItem) {
		if len(list) == 0 {
			return
		}
		var rows [][]string
		for _, x := range list {
			rows = append(rows, []string{x.GetKind(), x.GetId(), x.GetEnvironment(), x.GetSubject()})
		}
		line("\n%s", title)
		output.Table(a.Stdout, []string{"KIND", "ID", "ENVIRONMENT", "SUBJECT"}, rows)
	}
	revoked := "Revoked"
	if dryRun {
		revoked = "Would be revoked"
	}
	tokens(fmt.Sprintf("%s, with %s:", revoked, english.Plural(len(r.GetEndedSessions()), "session", "")), r.GetRevokedTokens())
	items("Approvals that stop counting; another approver must give them:", r.GetVoidApprovals())
	tokens(
		"Service tokens that stay valid. For each, run hoist token create with another --owner, deploy the new token, then run hoist token revoke ID:",
		r.GetServiceTokens(),
	)
	tokens(
		"Tokens of other owners that the user created, directly or with such a token. They stay valid; replace those whose secret the user may have kept:",
		r.GetCreatedTokens(),
	)
	items("Pending work. Schedules still run. A request whose author's token is revoked cannot be applied; cancel it and open a new one:",
		r.GetPending())
	items(
		"Notification targets whose URL or secret the user may know. They keep receiving events; run hoist notification update or delete:",
		r.GetNotificationTargets())
	items("Started or last written by the user. They stay in effect; review them:", r.GetAuthored())
	line("")
	if users := r.GetRelatedUsers(); len(users) > 0 {
		line("Users with the same email address keep their access: %s. If they are the same user, offboard them too.",
			strings.Join(users, ", "))
	}
	if tenants := r.GetOtherTenants(); len(tenants) > 0 {
		line(
			"The user has tokens in other tenants: %s. This includes tokens and notification targets that the user created. Repeat the command with --tenant.",
			strings.Join(tenants, ", "),
		)
	}
	if entries := r.GetSignInEntries(); len(entries) > 0 {
		line("Remove %s from oidc_file and restart the servers. Until then, another account with that name gets the role.",
			strings.Join(entries, " and "))
	}
	if issuers := r.GetBlockedIssuers(); len(issuers) > 0 {
		line(
			"Offboarding blocks the user's account at %s in this tenant. The identity provider can still sign the user in with another account, so disable the user there too.",
			strings.Join(issuers, ", "),
		)
	} else {
		line("An identity provider or a gateway can still sign the user in, so disable the user there too.")
	}
}
