package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const applicationSource = `package app

import (
	"github.com/open-feature/go-sdk/openfeature"

	"github.com/hoistflags/hoist/transport/client"
	hoist "github.com/hoistflags/hoist/transport/openfeature"
)

func Start() error {
	return openfeature.SetProvider(hoist.NewProvider(client.Config{Addr: "https://127.0.0.1:7700", TLS: client.TLSFiles{CA: "ca.pem"}}))
}
`

const (
	rootModule     = "github.com/hoistflags/hoist"
	providerModule = rootModule + "/transport/openfeature"
)

// repoClone is a temporary repository with the current files of the checkout. Its commands get the project's git URL from it.
type repoClone struct {
	*testing.T
	dir         string
	environment []string
}

func newRepoClone(t *testing.T) *repoClone {
	top, err := filepath.Abs(filepath.Join("..", ".."))
	require.NoError(t, err)
	c := &repoClone{T: t, dir: t.TempDir(), environment: os.Environ()}
	c.run(top, "git", "clone", "-q", "--shared", "--no-checkout", ".", c.dir)
	scratch := t.TempDir()
	config := filepath.Join(scratch, "gitconfig")
	require.NoError(t, os.WriteFile(config, []byte("[user]\n\tname = test\n\temail = test@localhost\n"+
		"[url \"file://"+c.dir+"\"]\n\tinsteadOf = https://"+rootModule+"\n"), 0o600))
	proxy := "file://" + c.run(top, "go", "env", "GOMODCACHE") + "/cache/download," + c.run(top, "go", "env", "GOPROXY")
	c.environment = append(c.environment, "GIT_CONFIG_GLOBAL="+config, "GOPRIVATE=github.com/hoistflags", "GOSUMDB=off",
		"GOFLAGS=-trimpath -gcflags=all=-dwarf=false -tags=disable_pgv -modcacherw",
		"GOWORK=off", "GOMODCACHE="+filepath.Join(scratch, "modules"), "GOPROXY="+proxy)
	c.run(top, "git", "--git-dir", filepath.Join(c.dir, ".git"), "--work-tree", top, "add", "-A")
	c.runShell("git commit -q --allow-empty -m 'current files' && git reset -q --hard")
	return c
}

func (c *repoClone) run(dir, name string, args ...string) string {
	c.Helper()
	command := exec.Command(name, args...)
	var stderr strings.Builder
	command.Dir, command.Env, command.Stderr = dir, c.environment, &stderr
	out, err := command.Output()
	require.NoError(c, err, "%s\n%s%s", command, out, &stderr)
	return strings.TrimSpace(string(out))
}

func (c *repoClone) runShell(script string) string {
	c.Helper()
	return c.run(c.dir, "sh", "-ec", script)
}

// newApplication runs a go get command in a new module, and returns the module's directory.
func (c *repoClone) newApplication(goGet string) string {
	c.Helper()
	dir := c.TempDir()
	require.NoError(c, os.WriteFile(filepath.Join(dir, "app.go"), []byte(applicationSource), 0o600))
	c.run(dir, "sh", "-ec", "go mod init example.com/app; "+goGet)
	return dir
}

func (c *repoClone) moduleVersion(application, module string) string {
	c.Helper()
	return c.run(application, "go", "list", "-m", "-f", "{{.Version}}", module)
}

// An empty module can `go get` the SDK and the OpenFeature provider from the current files.
func TestGoGet_ResolvesSDKAndProvider(t *testing.T) {
	c := newRepoClone(t)
	required := regexp.MustCompile(rootModule + ` (?:v0\.0\.0-\d{14}-)?(\S+)\n`).
		FindStringSubmatch(c.runShell("cat transport/openfeature/go.mod"))
	require.NotNil(t, required, "the provider must require a release of hoist")
	if exec.Command("git", "-C", c.dir, "cat-file", "-e", required[1]+"^{commit}").Run() != nil {
		t.Skip("the release that the provider requires is not in this checkout; fetch it with: git fetch --unshallow --tags")
	}

	app := c.newApplication(c.runShell("grep -m 1 '^go get .*openfeature' docs/guides/sdk-go.md"))
	require.Equal(t, c.moduleVersion(app, rootModule+"@latest"), c.moduleVersion(app, rootModule), "the guide installs the newest client")
	c.run(c.newApplication("go get "+providerModule+"@latest"), "go", "build", ".") // with the client that the provider requires
}

// The test follows RELEASING.md in a clone, and checks the versions at each step.
func TestGoGet_ResolvesTaggedRelease(t *testing.T) {
	c := newRepoClone(t)
	const versions = "tools/version.sh; tools/version.sh maven"
	c.runShell("echo 1.999.0 >VERSION && git commit -qam 'next version'")
	require.Regexp(t, `^v1\.999\.0-dev\.\d{14}\.g\w+\n1\.999\.0-SNAPSHOT$`, c.runShell(versions))
	c.runShell("git tag -a v1.999.0 -m release")
	require.Equal(t, "v1.999.0\n1.999.0", c.runShell(versions))
	c.runShell("tools/require-client.sh v1.999.0")
	require.Regexp(t, `^v1\.999\.0-dev\..*\.dirty\n1\.999\.0-SNAPSHOT$`, c.runShell(versions))
	c.runShell("git commit -qam 'record the release' && git tag -a transport/openfeature/v1.999.0 -m release")
	require.Contains(t, c.runShell(versions), "-dev.")

	app := c.newApplication("go get " + providerModule + "@latest")
	require.Equal(t, "v1.999.0", c.moduleVersion(app, providerModule))
	require.Equal(t, "v1.999.0", c.moduleVersion(app, rootModule))
}

// The command of the installation page builds a working hoist from the git URL. A replace directive in go.mod, or an embedded file that Go
// modules omit, would break it.
func TestGoInstall_BuildsWorkingBinary(t *testing.T) {
	c, bin := newRepoClone(t), t.TempDir()
	c.runShell("git tag -a v1.999.0 -m release")
	c.environment = append(c.environment, "GOBIN="+bin)
	c.run(t.TempDir(), "sh", "-ec", c.runShell("grep -m 1 '^go install ' docs/operations/install.md"))

	hoist := filepath.Join(bin, "hoist")
	require.Contains(t, c.run(bin, hoist, "version"), "v1.999.0")
	c.run(c.dir, hoist, "validate", "examples/shop")
}
