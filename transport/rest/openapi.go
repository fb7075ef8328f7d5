package rest

import (
	"cmp"
	_ "embed" // for operations.json
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
)

// The OpenAPI 3.1 document of /api/v1 has three sources. operations.json has each operation's summary, query parameters and schema
// names. Adapter.Schemas derives those schemas from Go types. This file adds what operations share: headers, errors and permissions.

//go:embed operations.json
var operationsJSON []byte

// OpenAPIPath is the path of the OpenAPI document.
const OpenAPIPath = "/api/v1/openapi.json"

// catalog is the content of operations.json.
type catalog struct {
	Operations map[string]operation      `json:"operations"` // by "GET /path/{name}"
	Parameters map[string]jsontext.Value `json:"parameters"` // query parameters by name
}

// operation is the hand-written description of one operation.
type operation struct {
	Summary     string            `json:"summary"`
	Description string            `json:"description"`
	Query       []string          `json:"query"`       // names of Parameters
	Body        string            `json:"body"`        // name of a schema; empty: none
	Answers     map[string]string `json:"answers"`     // schema name by status code
	Conditional bool              `json:"conditional"` // accepts If-Match
}

// schemas returns components.schemas.
func (a *Adapter) schemas(all catalog) (any, error) {
	if a.Schemas != nil {
		data, err := a.Schemas()
		return jsontext.Value(data), err
	}
	untyped := document{"Problem": document{}, "Position": document{}}
	for _, op := range all.Operations {
		untyped[cmp.Or(op.Body, "Position")] = document{}
		for _, name := range op.Answers {
			untyped[name] = document{}
		}
	}
	return untyped, nil
}

// document is a JSON object of the OpenAPI document.
type document = map[string]any

func ref(section, name string) document {
	return document{"$ref": "#/components/" + section + "/" + name}
}

// describeAPI builds the OpenAPI document. It fails if operations.json describes an operation that has no route. A test checks the
// converse.
func (a *Adapter) describeAPI(routes []Route, version string) ([]byte, error) {
	var all catalog
	if err := json.Unmarshal(operationsJSON, &all, json.RejectUnknownMembers(true)); err != nil {
		return nil, fmt.Errorf("transport: operations.json: %w", err)
	}
	schemas, err := a.schemas(all)
	if err != nil {
		return nil, err
	}
	permissions, mux := map[string]auth.Permission{}, http.NewServeMux() // resolves a path to its route
	for _, r := range append(slices.Clip(routes), Route{Pattern: "GET " + OpenAPIPath, Permission: auth.Permission{Verb: auth.Public}}) {
		permissions[r.Pattern] = r.Permission
		mux.Handle(r.Pattern, http.NotFoundHandler())
	}
	paths := map[string]document{}
	for name, op := range all.Operations {
		method, path, _ := strings.Cut(name, " ")
		// One route can serve several operations, such as POST …/{id}/{move}, so resolve a sample request with the mux.
		r, err := http.NewRequest(method, pathName.ReplaceAllString(path, "x"), nil)
		if err != nil {
			return nil, err
		}
		_, pattern := mux.Handler(r)
		permission, mounted := permissions[pattern]
		if !mounted {
			return nil, fmt.Errorf("transport: operations.json describes %s, which has no route", name)
		}
		if paths[path] == nil {
			paths[path] = document{}
		}
		paths[path][strings.ToLower(method)] = op.render(method, path, permission)
	}
	return json.Marshal(document{
		"openapi": "3.1.0",
		"info": document{
			"title":       "hoist",
			"version":     cmp.Or(version, "dev"),
			"description": "Feature flags, configs and rollouts over REST.",
		},
		"servers":  []document{{"url": cmp.Or(a.Prefix, "/")}},
		"security": []document{{"token": []string{}}},
		"paths":    paths,
		"components": document{
			"securitySchemes": document{"token": document{"type": "http", "scheme": "bearer", "description": "A hoist token: hst_…"}},
			"parameters":      parameters(all.Parameters),
			"schemas":         schemas,
			"responses": document{"Problem": document{"description": "Error details (RFC 9457)",
				"content": document{"application/problem+json": document{"schema": ref("schemas", "Problem")}}}},
		},
	}, json.Deterministic(true), jsontext.WithIndent("  "))
}

var pathName = regexp.MustCompile(`\{([^}]+)\}`)

// parameters returns components.parameters: the common parameters, and those of operations.json with the prefix "query.".
func parameters(query map[string]jsontext.Value) document {
	header := func(name, text string) document {
		return document{"in": "header", "name": name, "description": text, "schema": document{"type": "string"}}
	}
	out := document{
		"Tenant": header("X-Tenant-ID",
			"Key of the tenant. The default is the token's tenant."),
		"UserID": header("X-User-ID",
			"ID of the operator on whose behalf the request is made. The token must be permitted to act for others."),
		"UserEmail": header("X-User-Email", "Email address of the operator on whose behalf the request is made."),
		"Idempotency": header("Idempotency-Key",
			"A unique string of at most 64 bytes. If you repeat a request with the same key, the write is executed only once."),
		"Correlation": header("X-Correlation-ID", "Groups related requests in the audit log. At most 128 bytes."),
		"Comment":     header("Hoist-Comment", "Reason for the audit log. It is truncated to 512 bytes."),
		"Change":      header(auth.HeaderChange, "Puts the write into a new change request with this title, instead of applying it."),
		"StartAt": header(auth.HeaderStartAt,
			"When to apply the write, change request or promotion, in RFC 3339. The value `none` removes a time that was set "+
				"earlier."),
		"AutoApply": header(auth.HeaderAutoApply, "With `true`, the last approval applies the change request."),
		"ChangeID":  header(auth.HeaderChangeID, "Add the write to the open change request with this id."),
		"Guard": header(auth.HeaderGuard,
			"How long a guard checks metrics after this write of flags, configs or segments, such as 15m. The value `off` skips the "+
				"guard that the environment's policy would start."),
		"Template": header(auth.HeaderGuardTemplate,
			"Key of a plan template. The guard measures those of its metrics that have `scope: global`."),
		"Confirm": header(auth.HeaderConfirm,
			"The value `true` confirms a write that deletes or archives a flag that may be in use, or that restores a version which "+
				"serves what a kill has turned off."),
		"KeepPlans": header(auth.HeaderKeepPlans,
			"If the write only removes a rule or its users: `true` lets the plans of the flag continue, and `false` holds them."),
		"Match": header("If-Match",
			"The write fails with 412 unless the object has this ETag. The value * requires only that the object exists."),
		"NoneMatch": header("If-None-Match", "The ETag of an earlier response; returns 304 if nothing changed."),
		"Minimum": document{
			"in":          "query",
			"name":        "minRevision",
			"description": "The server waits up to 2 s until it has applied this revision, so that the response reflects that write.",
			"schema":      document{"type": "integer"},
		},
		"DryRun": document{
			"in":          "query",
			"name":        "dryRun",
			"description": "If true, the write is validated but not applied.",
			"schema":      document{"type": "boolean"},
		},
	}
	for name, value := range query {
		out["query."+name] = value
	}
	return out
}

// render returns the OpenAPI operation object. It adds what follows from the method and the permission: write headers, preconditions, error
// responses, 304 and the required role.
func (op operation) render(method, path string, permission auth.Permission) document {
	params := []document{}
	for _, name := range pathName.FindAllStringSubmatch(path, -1) {
		params = append(params, document{"in": "path", "name": name[1], "required": true, "schema": document{"type": "string"}})
	}
	for _, name := range op.Query {
		params = append(params, ref("parameters", "query."+name))
	}
	common, writes := []string{"Tenant", "Minimum", "NoneMatch"}, method != http.MethodGet && !fsm.Reads(permission.Verb)
	if writes {
		common = []string{"Tenant", "UserID", "UserEmail", "Idempotency", "Correlation", "Comment", "DryRun", "Guard", "Template"}
	}
	if op.Conditional {
		common = append(common, "Match")
	}
	if op.Answers["202"] == "Waiting" {
		common = append(common, "Change", "ChangeID", "StartAt", "AutoApply", "Confirm", "KeepPlans")
	}
	for _, name := range common {
		params = append(params, ref("parameters", name))
	}
	responses := document{"default": ref("responses", "Problem")}
	schemas, position := map[string]document{}, ref("schemas", "Position")
	if writes {
		schemas["200"] = position
	}
	for status, name := range op.Answers {
		schemas[status] = ref("schemas", name)
		// a dry run, or a retry whose object is no longer in the history, returns only the position
		if writes && (status == "200" || status == "201") {
			schemas[status] = document{"anyOf": []document{schemas[status], position}}
		}
	}
	for status, schema := range schemas {
		responses[status] = document{"description": op.Summary, "content": document{"application/json": document{"schema": schema}},
			"headers": document{"Hoist-Epoch": stringHeader(), "Hoist-Revision": stringHeader(), "ETag": stringHeader()}}
	}
	if method == http.MethodGet {
		responses["304"] = document{"description": "Not modified", "headers": document{"ETag": stringHeader()}}
	}
	out := document{"summary": op.Summary, "operationId": operationID(method, path), "tags": []string{tagOf(path)},
		"parameters": params, "responses": responses, "x-hoist-permission": describePermission(permission)}
	if op.Description != "" {
		out["description"] = op.Description
	}
	if op.Body != "" {
		out["requestBody"] = document{"content": document{"application/json": document{"schema": ref("schemas", op.Body)}}}
	}
	if permission.Verb == auth.Public {
		out["security"] = []document{}
	}
	return out
}

func stringHeader() document { return document{"schema": document{"type": "string"}} }

// describePermission returns the value of x-hoist-permission.
func describePermission(permission auth.Permission) document {
	p, ok := fsm.PermissionOf(permission.Verb)
	if !ok {
		return document{"verb": permission.Verb}
	}
	return document{"verb": permission.Verb, "role": string(p.Role)}
}

// operationID derives an ID from the method and path, such as get_config_feature-flags.
func operationID(method, path string) string {
	path = strings.TrimPrefix(path, "/api/v1")
	return strings.ToLower(method) + strings.NewReplacer("/", "_", "{", "", "}", "").Replace(path)
}

func tagOf(path string) string {
	parts := slices.DeleteFunc(strings.Split(strings.TrimPrefix(path, "/api/v1"), "/"), func(p string) bool {
		return p == "" || p == "config"
	})
	if len(parts) == 0 {
		return "hoist"
	}
	return parts[0]
}

// OpenAPI returns a handler that serves the OpenAPI document of routes. The document is built on the first request.
func (a *Adapter) OpenAPI(routes []Route, version string) http.HandlerFunc {
	described := sync.OnceValues(func() ([]byte, error) { return a.describeAPI(routes, version) })
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := described()
		if err != nil {
			a.Fail(w, r, apierror.From(err))
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Write(append(body, '\n')) //nolint:errcheck // the client has disconnected
	}
}
