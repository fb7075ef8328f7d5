package frameworks

import "testing"

const goApplication = "../../../bin/frameworks/go"

func TestGo_CountsRequests(t *testing.T) {
	testFrameworks(t, "go", []framework{
		{
			name: "net-http", command: []string{goApplication, "net-http"}, sources: []string{"http.go"},
			guideLines: []string{"Handler: flags.Middleware(mux)", "flags.WithContext(r.Context())"},
			cases: httpCases.with(cases{
				"exception":       {status: noResponse, kind: failed},
				"write-timeout":   {status: noResponse, kind: abandoned},
				"without-context": {status: 200, kind: outside},
			}),
		},
	})
}
