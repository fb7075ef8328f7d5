package model

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// TokenKind is the purpose of a token. It is the second part of the token string.
type TokenKind string

// The kinds of tokens.
const (
	TokenAdmin      TokenKind = "adm" // for operators and automation; its role defines its permissions
	TokenServer     TokenKind = "srv" // for backends: evaluates and subscribes to all flags of one environment
	TokenClient     TokenKind = "cli" // for browsers and apps: evaluates the client-visible flags of one environment
	TokenEdge       TokenKind = "edg" // for edges: subscribes to environments and their tokens
	TokenBreakGlass TokenKind = "brk" // for emergencies: reads, and kills flags with a reason
	TokenTrigger    TokenKind = "trg" // for alerting systems: performs one action on named flags of one environment
)

// TokenKinds lists the kinds.
func TokenKinds() []TokenKind {
	return []TokenKind{TokenAdmin, TokenServer, TokenClient, TokenEdge, TokenBreakGlass, TokenTrigger}
}

// DisplayName returns the display name of the kind: admin, server, client, edge, break-glass or trigger.
func (k TokenKind) DisplayName() string {
	switch k {
	case TokenAdmin:
		return "admin"
	case TokenServer:
		return "server"
	case TokenClient:
		return "client"
	case TokenEdge:
		return "edge"
	case TokenBreakGlass:
		return "break-glass"
	case TokenTrigger:
		return "trigger"
	}
	return string(k)
}

// Article is the word with its article, to be followed by "token": "an edge", "a server".
func (k TokenKind) Article() string {
	if k == TokenAdmin || k == TokenEdge {
		return "an " + k.DisplayName()
	}
	return "a " + k.DisplayName()
}

// Grant holds the permissions and identity of a token.
type Grant struct {
	Tenant       string    `json:"tenant"`
	Kind         TokenKind `json:"kind"`
	Name         string    `json:"name,omitempty"`         // display name
	Environments []string  `json:"environments,omitempty"` // empty: all environments of the tenant, including future ones
	Everywhere   bool      `json:"everywhere,omitzero"`    // every tenant, and the cluster itself
	Role         Role      `json:"role,omitempty"`         // of an admin token
	Groups       []string  `json:"groups,omitempty"`       // approver groups of its user
	Owner        string    `json:"owner"`                  // the user it belongs to and acts as
	Email        string    `json:"email,omitempty"`        // of the owner
	ActAs        bool      `json:"actAs,omitzero"`         // may act on behalf of other users (for gateways)
	Origins      []string  `json:"origins,omitempty"`      // browser origins from which a client token may be used
	Rate         uint32    `json:"rate,omitzero"`          // evaluations per second and server, of a server or client token; 0: no limit
	// the items that an admin token changes, or a server or client token receives; empty: all
	Scope Selector `json:"scope,omitempty"`

	Action TriggerAction `json:"action,omitempty"` // of a trigger token
	Flags  []string      `json:"flags,omitempty"`  // keys of the flags on which a trigger token acts
}

// Limits of a token.
const (
	tokenIDLength = 12
	maxOrigins    = 32
)

// CheckTokenID returns a problem if id is not a valid token ID.
func CheckTokenID(id string) evaluator.Problems {
	if len(id) == tokenIDLength && isAlphanumeric(id) {
		return nil
	}
	return problem("/id", "token.id", textf("invalid token id %q: expected twelve letters and digits, the third part of a token", id))
}

func isAlphanumeric(text string) bool {
	for i := range len(text) {
		if c := text[i]; !(c >= '0' && c <= '9' || c|0x20 >= 'a' && c|0x20 <= 'z') {
			return false
		}
	}
	return true
}

// CheckSecretOf validates the ID and digest of a new token.
func CheckSecretOf(id, hash string) evaluator.Problems {
	problems := CheckTokenID(id)
	if _, err := ParseDigest(hash); err != nil {
		problems = append(problems, ProblemAt("/digest", "token.digest", err.Error())...)
	}
	return problems
}

// CheckOwner validates the owner of a token, which is required.
func CheckOwner(owner string) evaluator.Problems {
	if owner == "" {
		return ProblemAt("/owner", "command.required", "name the user whom the token belongs to")
	}
	return CheckText("/owner", owner, MaxActor)
}

// Check validates the grant for its token kind. The leader calls it before proposing, and the rules have never been tightened, so no log
// contains a grant that fails here.
func (g *Grant) Check() evaluator.Problems {
	problems := append(CheckOwner(g.Owner), CheckText("/email", g.Email, MaxActor)...)
	problems = append(problems, CheckText("/name", g.Name, MaxName)...)
	if !slices.Contains(TokenKinds(), g.Kind) {
		return append(problems, problem("/kind", "token.kind",
			textf("invalid token kind %q: expected adm (admin), srv (server), cli (client), edg (edge), brk (break-glass) or trg (trigger)",
				g.Kind))...)
	}
	for i, key := range g.Environments {
		problems = append(problems, CheckKey(fmt.Sprintf("/environments/%d", i), key)...)
	}
	problems = append(problems, g.checkReach()...)
	problems = append(problems, g.checkScope()...)
	problems = append(problems, g.checkRole()...)
	problems = append(problems, g.checkTrigger()...)
	return append(problems, g.checkOrigins()...)
}

// checkScope validates the selector, which only admin, server and client tokens of one tenant can have.
func (g *Grant) checkScope() evaluator.Problems {
	switch {
	case len(g.Scope) == 0:
		return nil
	case g.Kind != TokenAdmin && g.Kind != TokenServer && g.Kind != TokenClient:
		return problem("/scope", "token.scope",
			textf("%s token cannot have a scope; only admin, server and client tokens can", g.Kind.Article()))
	case g.Everywhere:
		return problem("/scope", "token.scope", textf("a token for every tenant cannot have a scope; create it in one tenant"))
	}
	return g.Scope.Check("/scope")
}

// checkReach validates where the token is valid. Server, client and trigger tokens need exactly one environment, and only admin tokens may
// cover all tenants.
func (g *Grant) checkReach() evaluator.Problems {
	evaluates := g.Kind == TokenServer || g.Kind == TokenClient
	switch {
	case (evaluates || g.Kind == TokenTrigger) && len(g.Environments) != 1:
		return problem("/environments", "token.environments", textf("%s token is for exactly one environment", g.Kind.Article()))
	case len(g.Environments) > MaxEnvironments:
		return problem("/environments", "token.environments", textf("at most %d environments", MaxEnvironments))
	case g.Everywhere && (g.Kind != TokenAdmin || len(g.Environments) > 0):
		return ProblemAt("/everywhere", "token.everywhere", "only an admin token without a list of environments is for every tenant")
	case g.Rate > 0 && !evaluates:
		return ProblemAt("/rate", "token.rate", "only server and client tokens can have a rate limit")
	}
	return nil
}

// checkRole validates the role, actAs and groups, which only admin tokens have.
func (g *Grant) checkRole() evaluator.Problems {
	var problems evaluator.Problems
	switch {
	case g.Kind == TokenAdmin && !slices.Contains(Roles(), g.Role):
		problems = problem("/role", "token.role", textf("invalid role %q: expected viewer, editor, approver, operator or admin", g.Role))
	case g.Kind != TokenAdmin && g.Role != "":
		problems = problem("/role", "token.role", textf("%s token has no role; leave it out", g.Kind.Article()))
	}
	if g.ActAs && g.Kind != TokenAdmin {
		problems = append(problems, ProblemAt("/actAs", "token.act-as", "only an admin token acts for users")...)
	}
	return append(problems, g.checkGroups()...)
}

// checkOrigins validates the allowed browser origins of a client token.
func (g *Grant) checkOrigins() evaluator.Problems {
	if len(g.Origins) == 0 {
		return nil
	}
	if g.Kind != TokenClient || len(g.Origins) > maxOrigins {
		return problem("/origins", "token.origins", textf("at most %d origins, and only for a client token", maxOrigins))
	}
	for i, origin := range g.Origins {
		if !validOrigin(origin) {
			return problem(fmt.Sprintf("/origins/%d", i), "token.origins",
				textf("invalid origin %q: expected a scheme and host such as https://app.example.com, without a path", origin))
		}
	}
	return nil
}

// validOrigin reports whether origin is written as browsers send it: in lower case and without a path. Only localhost and 127.0.0.1 may
// have a wildcard port:
//
//	https://app.example.com    yes
//	http://localhost:*         yes
//	https://app.example.com/   no
//	https://*.example.com      no
func validOrigin(origin string) bool {
	scheme, host, ok := strings.Cut(origin, "://")
	if !ok || scheme != "https" && scheme != "http" || host == "" || len(host) > MaxName {
		return false
	}
	if name, port, found := strings.Cut(host, ":"); found && port == "*" {
		return name == "localhost" || name == "127.0.0.1"
	}
	return strings.IndexFunc(host, func(r rune) bool {
		return !(r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || strings.ContainsRune(".-:[]", r))
	}) < 0
}

// MaxEnvironments is how many environments a tenant may have, and so how many a token may list.
const MaxEnvironments = 64
