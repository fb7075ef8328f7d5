package provider_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// newProxy returns an unstarted proxy to the server that passes each uncompressed exchange to edit.
func newProxy(t *testing.T, edit func(path string, request []byte, response *httptest.ResponseRecorder)) *httptest.Server {
	upstream := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: serverAddress})
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(request))
		r.Header.Set("Accept-Encoding", "identity")
		response := httptest.NewRecorder()
		upstream.ServeHTTP(response, r)
		edit(r.URL.Path, request, response)
		w.Header().Set("Content-Type", response.Header().Get("Content-Type"))
		w.WriteHeader(response.Code)
		w.Write(response.Body.Bytes())
	}))
	proxy.Config.ErrorLog = log.New(io.Discard, "", 0)
	t.Cleanup(proxy.Close)
	return proxy
}

const flagAndTokenConfig = `
resource "hoist_flag" "x" {
  environment = "dev"
  key         = "banner"
  type        = "boolean"
  description = "first"
  default     = jsonencode("off")
}
resource "hoist_token" "x" {
  kind         = "server"
  environments = ["dev"]
}
`

func TestProvider_RetriesLostResponsesOverMutualTLS(t *testing.T) {
	w := newWorkspace(t)
	var seen sync.Map
	var lost atomic.Int32
	lossy := newProxy(t, func(path string, request []byte, _ *httptest.ResponseRecorder) {
		if _, retry := seen.LoadOrStore(string(request), true); !retry && bytes.Contains(request, []byte("terraform-")) {
			lost.Add(1)
			panic(http.ErrAbortHandler) // the server has applied the write
		}
	})
	lossy.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	lossy.StartTLS()
	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer broken.Close()
	key, err := x509.MarshalPKCS8PrivateKey(lossy.TLS.Certificates[0].PrivateKey)
	require.NoError(t, err)
	w.writeFile("cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lossy.Certificate().Raw})))
	w.writeFile("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	w.writeConfig(flagAndTokenConfig + fmt.Sprintf(`
provider "hoist" {
  address   = "%s, %s"
  cert_file = "cert.pem"
  key_file  = "key.pem"
  # ca_file = "cert.pem"
}`, broken.URL, lossy.URL))
	require.Regexp(t, `(?s)502.*unknown authority.*ca_file`, fmt.Sprint(w.runTofu(false, "plan").errors))

	w.replaceInConfig("# ca_file", "ca_file")
	w.apply()
	require.GreaterOrEqual(t, lost.Load(), int32(2))
	require.Equal(t, 1, strings.Count(w.callAPI("TokenService/List", `{}`), `"kind":"srv"`))
	require.Contains(t, w.runCLI("eval", "banner", "--token", w.stateAttribute("hoist_token.x", "secret")), "false")
}

func TestProvider_DoesNotEraseFieldsOfNewerServer(t *testing.T) {
	w := newWorkspace(t)
	newField := protowire.AppendString(protowire.AppendTag(nil, 999, protowire.BytesType), "new")
	newer := newProxy(t, func(path string, _ []byte, response *httptest.ResponseRecorder) {
		var flag hoistv1.GetFlagResponse
		var token hoistv1.GetTokenResponse
		var message proto.Message
		if strings.HasSuffix(path, "FlagService/Get") && proto.Unmarshal(response.Body.Bytes(), &flag) == nil {
			flag.GetState().GetFlag().GetVariants()[0].ProtoReflect().SetUnknown(newField)
			message = &flag
		} else if strings.HasSuffix(path, "TokenService/Get") && proto.Unmarshal(response.Body.Bytes(), &token) == nil {
			token.GetToken().ProtoReflect().SetUnknown(newField)
			message = &token
		} else {
			return
		}
		data, _ := proto.Marshal(message)
		response.Body = bytes.NewBuffer(data)
	})
	newer.Start()
	w.writeConfig(flagAndTokenConfig)
	w.apply()

	w.env = []string{"HOIST_ADDR=" + newer.URL}
	unchanged := w.plan()
	require.Empty(t, unchanged.changes)
	require.Contains(t, unchanged.warnings["hoist_flag.x"], "Upgrade the provider")
	w.replaceInConfig(`"first"`, `"second"`)
	errors := w.runTofu(false, "plan", "-replace=hoist_token.x").errors
	require.Contains(t, errors["hoist_flag.x"], "Upgrade the provider")
	require.Contains(t, errors["hoist_token.x"], "Upgrade the provider")
}

func TestProvider_DoesNotMistakeProxyErrorForDeletion(t *testing.T) {
	w := newWorkspace(t)
	misrouted := newProxy(t, func(path string, _ []byte, response *httptest.ResponseRecorder) {
		if strings.HasSuffix(path, "/Get") {
			response.Header().Set("Content-Type", "application/json")
			response.Code, response.Body = http.StatusNotFound, bytes.NewBufferString(`{"code":"not_found","message":"no route"}`)
		}
	})
	misrouted.Start()
	w.writeConfig(flagAndTokenConfig)
	w.apply()
	w.env = []string{"HOIST_ADDR=" + misrouted.URL}
	require.Contains(t, w.runTofu(false, "plan").errors["hoist_flag.x"], "no route")
}
