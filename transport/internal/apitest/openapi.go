package apitest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/rest"
)

// OpenAPIDocument returns the server's OpenAPI document, as JSON and decoded.
func OpenAPIDocument(t *testing.T) (string, map[string]any) {
	t.Helper()
	web, _ := StartServer(t, NewNode(t), WithCalendars)
	got := Do(t, "GET", web.URL+rest.OpenAPIPath, "")
	require.Equal(t, http.StatusOK, got.Status)
	var document map[string]any
	require.NoError(t, json.Unmarshal([]byte(got.Body), &document))
	return web.URL, document
}

// OpenAPIOperations returns all documented operations, such as "GET /api/v1/rollouts/{id}".
func OpenAPIOperations(t *testing.T) (names []string) {
	t.Helper()
	_, document := OpenAPIDocument(t)
	for path, methods := range document["paths"].(map[string]any) {
		for method := range methods.(map[string]any) {
			names = append(names, strings.ToUpper(method)+" "+path)
		}
	}
	return names
}

// ValidateAgainstSchema checks a JSON body against the schema at a JSON pointer of the document.
func ValidateAgainstSchema(t *testing.T, document map[string]any, pointer, body string) error {
	t.Helper()
	compiler := jsonschema.NewCompiler()
	require.NoError(t, compiler.AddResource("openapi.json", document))
	schema, err := compiler.Compile("openapi.json#" + pointer)
	require.NoError(t, err)
	value, err := jsonschema.UnmarshalJSON(strings.NewReader(body))
	require.NoError(t, err)
	return schema.Validate(value)
}

// OperationPointer returns the JSON pointer of an operation such as "GET /api/v1/rollouts/{id}", escaped for a URL.
func OperationPointer(name string) string {
	method, path, _ := strings.Cut(name, " ")
	return "/paths/" + strings.NewReplacer("/", "~1", "{", "%7B", "}", "%7D").Replace(path) + "/" + strings.ToLower(method)
}

const JSONSchemaPointer = "/content/application~1json/schema"

// RequireMatchesOpenAPI checks a response against the documented operation.
func RequireMatchesOpenAPI(t *testing.T, document map[string]any, name string, got Response) {
	t.Helper()
	method, path, _ := strings.Cut(name, " ")
	operation, ok := document["paths"].(map[string]any)[path].(map[string]any)[strings.ToLower(method)].(map[string]any)
	require.True(t, ok, name)
	pointer := "/components/schemas/Problem"
	if operation["responses"].(map[string]any)[fmt.Sprint(got.Status)] != nil {
		pointer = fmt.Sprint(OperationPointer(name), "/responses/", got.Status, JSONSchemaPointer)
	} else {
		require.GreaterOrEqual(t, got.Status, 400, "%s: %d is not described", name, got.Status)
		require.Equal(t, "application/problem+json", got.Header.Get("Content-Type"))
	}
	require.NoError(t, ValidateAgainstSchema(t, document, pointer, got.Body), "%s returns %s", name, got.Body)
	require.NotEmpty(t, got.Header.Get("Hoist-Revision"), name)
	require.NotEmpty(t, got.Header.Get("Hoist-Epoch"), name)
}
