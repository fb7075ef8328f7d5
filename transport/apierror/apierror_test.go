package apierror_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
)

func TestWriteProblem_HasSubcodeOnlyIfItRefinesTheCode(t *testing.T) {
	for code, want := range map[string]any{"": nil, "unknown-flag": "unknown-flag"} {
		response := httptest.NewRecorder()
		apierror.WriteProblem(response, httptest.NewRequest(http.MethodGet, "/", nil), &model.Error{Kind: model.KindNotFound, Code: code}, "", 0)
		var body map[string]any
		require.NoError(t, json.Unmarshal(response.Body.Bytes(), &body))
		require.Equal(t, want, body["subcode"])
	}
}
