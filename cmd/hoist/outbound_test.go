package main_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// outboundExemptions lists the files and folders whose clients do not use internal/system/outbound, each with the reason.
var outboundExemptions = map[string]string{
	"internal/system/outbound":       "is the shared configuration",
	"chaos":                          "connects to the servers that it starts",
	"cmd/hoist/internal/bench":       "connects to hoist servers",
	"cmd/hoist/internal/demo":        "connects to the servers that it starts",
	"cmd/hoist/internal/remote":      "connects to hoist servers, with --ca-file",
	"transport/client":               "connects to hoist servers, with TLSFiles",
	"cluster/peer":                   "authenticates peers with the gossip key",
	"internal/proxy/nginx_status.go": "uses plain HTTP on loopback",
}

// defaultClients connect without any configuration.
var defaultClients = []string{
	"net/http.DefaultClient", "net/http.DefaultTransport", "net/http.Get", "net/http.Head", "net/http.Post", "net/http.PostForm",
	"net/http/httputil.NewSingleHostReverseProxy", "github.com/prometheus/client_golang/api.DefaultRoundTripper",
}

// configurableClients maps the constructors of other clients to a name that the same file must use to configure them.
var configurableClients = map[string]string{
	"crypto/tls.Client":                                                   "outbound",
	"crypto/tls.Dial":                                                     "outbound",
	"crypto/tls.DialWithDialer":                                           "outbound",
	"crypto/tls.Dialer":                                                   "outbound",
	"google.golang.org/grpc.NewClient":                                    "outbound",
	"github.com/minio/minio-go/v7.New":                                    "outbound",
	"github.com/coreos/go-oidc/v3/oidc.NewProvider":                       "outbound",
	"github.com/aws/aws-sdk-go-v2/config.LoadDefaultConfig":               "outbound",
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc.New": "outbound",
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp.New": "outbound",
	"github.com/prometheus/client_golang/api.NewClient":                   "RoundTripper",
}

func TestOutbound_NoClientBypassesIt(t *testing.T) {
	needed := map[string]bool{}
	for _, p := range listPackages(t) {
		folder, ours := strings.CutPrefix(p.ImportPath, thisModule+"/")
		if !ours || strings.HasPrefix(folder, "examples") || strings.HasSuffix(folder, "test") {
			continue
		}
		for _, name := range p.GoFiles {
			for _, bypass := range findUnconfiguredClients(t, filepath.Join(p.Dir, name), nil) {
				exempt := path.Join(folder, name)
				if outboundExemptions[exempt] == "" {
					exempt = folder
				}
				if needed[exempt] = true; outboundExemptions[exempt] == "" {
					t.Errorf(
						"%s ignores the outbound CA file: use outbound.NewTransport or outbound.TLSConfig, or add an exemption with its reason",
						bypass,
					)
				}
			}
		}
	}
	for exempt := range outboundExemptions {
		require.True(t, needed[exempt] || exempt == "internal/system/outbound", "the exemption of %s is no longer needed", exempt)
	}
}

func TestOutbound_DetectsBypasses(t *testing.T) {
	for expression, want := range map[string]int{
		`web.Get("")`: 1, `web.DefaultClient`: 1, `&web.Client{Timeout: 1}`: 1, `new(web.Client)`: 1, `func() { var c web.Client }`: 1,
		`&web.Client{Transport: &web.Transport{}}`: 1, `minio.New("", nil)`: 1,
		`&web.Client{Transport: outbound.NewTransport(&web.Transport{})}`: 0, `func(c *web.Client) {}`: 0,
	} {
		source := `package p; import (web "net/http"; "github.com/minio/minio-go/v7"); var _ = ` + expression
		require.Len(t, findUnconfiguredClients(t, "p.go", source), want, expression)
	}
}

// findUnconfiguredClients returns the positions at which a Go file creates a client without the shared configuration. A nil source reads
// the file.
func findUnconfiguredClients(t *testing.T, filename string, source any) (found []string) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, filename, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	imports := map[string]string{}
	for _, spec := range file.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value)
		name := path.Base(strings.TrimSuffix(imported, "-go/v7"))
		if spec.Name != nil {
			name = spec.Name.Name
		}
		imports[name] = imported
	}
	qualified := func(e ast.Expr) string {
		if s, ok := e.(*ast.SelectorExpr); ok {
			if x, ok := s.X.(*ast.Ident); ok {
				return imports[x.Name] + "." + s.Sel.Name
			}
		}
		return ""
	}
	report := func(e ast.Expr) {
		found = append(found, fmt.Sprintf("%s: %s", positions.Position(e.Pos()), types.ExprString(e)))
	}
	reportZeroValue := func(typ ast.Expr) {
		if name := qualified(typ); name == "net/http.Client" || name == "net/http.Transport" {
			report(typ)
		}
	}
	uses := func(name string) (used bool) {
		for n := range ast.Preorder(file) {
			id, ok := n.(*ast.Ident)
			used = used || ok && id.Name == name
		}
		return used
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			if types.ExprString(n.Fun) == "new" {
				reportZeroValue(n.Args[0])
			}
			return types.ExprString(n.Fun) != "outbound.NewTransport"
		case *ast.ValueSpec:
			reportZeroValue(n.Type)
		case *ast.CompositeLit:
			if !slices.ContainsFunc(n.Elts, func(e ast.Expr) bool {
				field, ok := e.(*ast.KeyValueExpr)
				return ok && types.ExprString(field.Key) == "Transport"
			}) {
				reportZeroValue(n.Type)
			}
		case *ast.SelectorExpr:
			if required, ok := configurableClients[qualified(n)]; ok && !uses(required) || slices.Contains(defaultClients, qualified(n)) {
				report(n)
			}
		}
		return true
	})
	return found
}
