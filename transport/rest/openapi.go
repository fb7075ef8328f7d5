package rest

import (
	"cmp"
	"embed"
	"fmt"
	"maps"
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

// The description of everything under /api/v1 in OpenAPI 3.1. The files of openapi/ say of each operation what a reader
// cannot see from the route table: a summary, its parameters, the schemas of its body and answers. What all have in common
// (headers, problems, who may) is added here. A test compares both with the routes that are mounted.

//go:embed openapi/*.json
var openapiFiles embed.FS

// OpenAPIPath is where the description is served.
const OpenAPIPath = "/api/v1/openapi.json"

// chapter is one file of descriptions.
type chapter struct {
	Operations map[string]operation      `json:"operations"` // by "GET /path/{name}"
	Parameters map[string]jsontext.Value `json:"parameters"` // of the query, by name
	Schemas    map[string]jsontext.Value `json:"schemas"`
}

// operation says what one operation is.
type operation struct {
	Summary     string            `json:"summary"`
	Description string            `json:"description"`
	Query       []string          `json:"query"`       // names of Parameters
	Body        string            `json:"body"`        // name of a schema; empty: none
	Answers     map[string]string `json:"answers"`     // status to name of a schema
	Conditional bool              `json:"conditional"` // takes If-Match
}

// chapters reads every file.
func chapters() (chapter, error) {
	all := chapter{map[string]operation{}, map[string]jsontext.Value{}, map[string]jsontext.Value{}}
	files, err := openapiFiles.ReadDir("openapi")
	if err != nil {
		return all, err
	}
	for _, file := range files {
		data, err := openapiFiles.ReadFile("openapi/" + file.Name())
		if err != nil {
			return all, err
		}
		var one chapter
		if err := json.Unmarshal(data, &one, json.RejectUnknownMembers(true)); err != nil {
			return all, fmt.Errorf("transport: openapi/%s: %w", file.Name(), err)
		}
		for name := range one.Schemas {
			if _, twice := all.Schemas[name]; twice {
				return all, fmt.Errorf("transport: openapi/%s: schema %s is described twice", file.Name(), name)
			}
		}
		maps.Copy(all.Operations, one.Operations)
		maps.Copy(all.Parameters, one.Parameters)
		maps.Copy(all.Schemas, one.Schemas)
	}
	return all, nil
}

// document is a part of the description, as JSON.
type document = map[string]any

func ref(section, name string) document {
	return document{"$ref": "#/components/" + section + "/" + name}
}

// describeAPI makes the document of the routes. It fails for a description that no route answers; a test looks for routes without a
// description.
func describeAPI(routes []Route, version, prefix string) ([]byte, error) {
	all, err := chapters()
	if err != nil {
		return nil, err
	}
	asked, mux := map[string]auth.Right{}, http.NewServeMux() // which tells what answers a path
	for _, r := range append(slices.Clip(routes), Route{Pattern: "GET " + OpenAPIPath, Asks: auth.Right{Verb: auth.Public}}) {
		asked[r.Pattern] = r.Asks
		mux.Handle(r.Pattern, http.NotFoundHandler())
	}
	paths := map[string]document{}
	for name, op := range all.Operations {
		method, path, _ := strings.Cut(name, " ")
		// A route may serve several operations, such as POST …/{id}/{move}. So the mux is asked which one answers a path like this,
		// as it would be for a request.
		r, err := http.NewRequest(method, pathName.ReplaceAllString(path, "x"), nil)
		if err != nil {
			return nil, err
		}
		_, pattern := mux.Handler(r)
		asks, mounted := asked[pattern]
		if !mounted {
			return nil, fmt.Errorf("transport: openapi/ describes %s, which no route answers", name)
		}
		if paths[path] == nil {
			paths[path] = document{}
		}
		paths[path][strings.ToLower(method)] = op.render(method, path, asks)
	}
	return json.Marshal(document{
		"openapi":  "3.1.0",
		"info":     document{"title": "hoist", "version": cmp.Or(version, "dev"), "description": "Feature flags, configs and rollouts over plain HTTP."},
		"servers":  []document{{"url": cmp.Or(prefix, "/")}},
		"security": []document{{"token": []string{}}},
		"paths":    paths,
		"components": document{
			"securitySchemes": document{"token": document{"type": "http", "scheme": "bearer", "description": "A token of hoist: hst_…"}},
			"parameters":      parameters(all.Parameters),
			"schemas":         all.Schemas,
			"responses": document{"Problem": document{"description": "Why not (RFC 9457)",
				"content": document{"application/problem+json": document{"schema": ref("schemas", "Problem")}}}},
		},
	}, json.Deterministic(true), jsontext.WithIndent("  "))
}

var pathName = regexp.MustCompile(`\{([^}]+)\}`)

// parameters are those that operations refer to by name: the common ones, and behind "query." those of the files.
func parameters(query map[string]jsontext.Value) document {
	header := func(name, text string) document {
		return document{"in": "header", "name": name, "description": text, "schema": document{"type": "string"}}
	}
	out := document{
		"Tenant":      header("X-Tenant-ID", "The tenant; that of the token when it is left out, where the operation does not ask for it."),
		"UserID":      header("X-User-ID", "Whom a token that may act for people acts for."),
		"UserEmail":   header("X-User-Email", "Likewise, their address."),
		"Idempotency": header("Idempotency-Key", "At most 64 bytes. The same key on the same path with the same body is the same request: it happens once."),
		"Correlation": header("X-Correlation-ID", "Ties related requests together; kept in the audit rows. At most 128 bytes."),
		"Comment":     header("Hoist-Comment", "Why; kept in the audit rows. At most 512 bytes."),
		"Change":      header(auth.HeaderChange, "Do not write: open a change request with this title, which others approve."),
		"ChangeID":    header(auth.HeaderChangeID, "Do not write: put the write into the open change request with this id."),
		"Match":       header("If-Match", "The ETag of the object; another one is answered with 412. * asks for one that exists."),
		"NoneMatch":   header("If-None-Match", "The ETag of an earlier answer; 304 without a body when it would be the same."),
		"Minimum":     document{"in": "query", "name": "minRevision", "description": "Answer from a state at least this new; waits 2 s at most.", "schema": document{"type": "integer"}},
		"DryRun":      document{"in": "query", "name": "dryRun", "description": "true: say what would happen and change nothing.", "schema": document{"type": "boolean"}},
	}
	for name, value := range query {
		out["query."+name] = value
	}
	return out
}

// render is one operation in the document. Its file says what is special about it. What follows from the method and the right is
// added here: the headers that every write takes, conditions, problems, 304, and who may call it.
func (op operation) render(method, path string, asks auth.Right) document {
	params := []document{}
	for _, name := range pathName.FindAllStringSubmatch(path, -1) {
		params = append(params, document{"in": "path", "name": name[1], "required": true, "schema": document{"type": "string"}})
	}
	for _, name := range op.Query {
		params = append(params, ref("parameters", "query."+name))
	}
	common, writes := []string{"Tenant", "Minimum", "NoneMatch"}, method != http.MethodGet && !fsm.Reads(asks.Verb)
	if writes {
		common = []string{"Tenant", "UserID", "UserEmail", "Idempotency", "Correlation", "Comment", "DryRun"}
	}
	if op.Conditional {
		common = append(common, "Match")
	}
	if op.Answers["202"] == "Waiting" {
		common = append(common, "Change", "ChangeID")
	}
	for _, name := range common {
		params = append(params, ref("parameters", name))
	}
	answers := document{"default": ref("responses", "Problem")}
	schemas, position := map[string]document{}, ref("schemas", "Position")
	if writes {
		schemas["200"] = position
	}
	for status, name := range op.Answers {
		schemas[status] = ref("schemas", name)
		if writes && (status == "200" || status == "201") { // a dry run, or a repeated write whose object has no history left
			schemas[status] = document{"anyOf": []document{schemas[status], position}}
		}
	}
	for status, schema := range schemas {
		answers[status] = document{"description": op.Summary, "content": document{"application/json": document{"schema": schema}},
			"headers": document{"Hoist-Epoch": stringHeader(), "Hoist-Revision": stringHeader(), "ETag": stringHeader()}}
	}
	if method == http.MethodGet {
		answers["304"] = document{"description": "As If-None-Match says", "headers": document{"ETag": stringHeader()}}
	}
	out := document{"summary": op.Summary, "operationId": operationID(method, path), "tags": []string{tagOf(path)},
		"parameters": params, "responses": answers, "x-hoist-permission": describeRight(asks)}
	if op.Description != "" {
		out["description"] = op.Description
	}
	if op.Body != "" {
		out["requestBody"] = document{"content": document{"application/json": document{"schema": ref("schemas", op.Body)}}}
	}
	if asks.Verb == auth.Public {
		out["security"] = []document{}
	}
	return out
}

func stringHeader() document { return document{"schema": document{"type": "string"}} }

// describeRight says in one object who may.
func describeRight(asks auth.Right) document {
	p, ok := fsm.PermissionOf(asks.Verb)
	if !ok {
		return document{"verb": asks.Verb}
	}
	return document{"verb": asks.Verb, "role": string(p.Role)}
}

// operationID is made of the path: listing feature flags is get_config_feature-flags.
func operationID(method, path string) string {
	path = strings.TrimPrefix(path, "/api/v1")
	return strings.ToLower(method) + strings.NewReplacer("/", "_", "{", "", "}", "").Replace(path)
}

func tagOf(path string) string {
	parts := slices.DeleteFunc(strings.Split(strings.TrimPrefix(path, "/api/v1"), "/"), func(p string) bool { return p == "" || p == "config" })
	if len(parts) == 0 {
		return "hoist"
	}
	return parts[0]
}

// OpenAPI serves the document of the routes, which is made once, when it is first asked for.
func (s *Adapter) OpenAPI(routes []Route, version string) http.HandlerFunc {
	described := sync.OnceValues(func() ([]byte, error) { return describeAPI(routes, version, s.Prefix) })
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := described()
		if err != nil {
			s.Fail(w, r, apierror.From(err))
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Write(append(body, '\n')) //nolint:errcheck // the client is gone; nobody is left to tell
	}
}
