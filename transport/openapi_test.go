package transport_test

import (
	"strings"
	"testing"

	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// Every route has an operation in the document, and every operation has a route.
func TestOpenAPI_DescribesEveryRoute(t *testing.T) {
	_, server := apitest.StartServer(t, apitest.NewNode(t))
	responded := map[string]bool{}
	for _, name := range apitest.OpenAPIOperations(t) { // the document is not served if an operation has no route
		method, path, _ := strings.Cut(name, " ")
		responded[server.PatternOf(method, path)] = true
	}
	for _, pattern := range server.Patterns() {
		if !responded[pattern] {
			t.Errorf(
				"%s is served, but not described: add it to transport/rest/operations.json, and its body types to transport/internal/restapi/openapi.go",
				pattern,
			)
		}
	}
}
