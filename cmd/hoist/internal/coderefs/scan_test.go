package coderefs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

// chdirToTempTree creates files in a temporary directory and makes it the working directory.
func chdirToTempTree(t *testing.T, files map[string]string) {
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Chdir(t.TempDir())
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
}

func scanForLocations(t *testing.T, key string, dirs []string, excludes ...string) (found []string) {
	t.Helper()
	result, err := Scan(t.Context(), dirs, Options{Keys: []string{key}, Excludes: excludes})
	require.NoError(t, err)
	for _, at := range result.References[key] {
		found = append(found, fmt.Sprint(filepath.ToSlash(at.File), ":", at.Line))
	}
	return found
}

func TestScan_MatchesKeysAndTheirNames(t *testing.T) {
	const certain, possible, none = "certain", "possible", ""
	long := strings.Repeat("k", 128)
	chdirToTempTree(t, nil)
	for _, c := range []struct{ key, text, want string }{
		{"new-checkout", `flags.Bool("new-checkout", false) && on("new-checkout")`, certain},
		{"new-checkout", "flag: new-checkout", certain},
		{"new-checkout", "GET /ofrep/v1/evaluate/flags/new-checkout?x", certain},
		{"new-checkout", "// Remove new-checkout.", certain},
		{"new-checkout", `"new-checkout-v2" "my-new-checkout" renewCheckout newCheckouts`, none},
		{"new-checkout", `client.NewCheckoutAsync(ctx)`, possible},
		{"new-checkout", `IsEnabled(kNewCheckout)`, possible},
		{"new-checkout", `flags.shouldShowNewCheckoutPage`, possible},
		{"new-checkout", `NEXT_PUBLIC_FF_NEW_CHECKOUT`, possible},
		{"new-checkout", `new_checkout_details_async`, possible},
		{"ab-test", `isABTestOn`, possible},
		{"theme", `client.ThemeValueWithDetails(ctx)`, possible},
		{"new-checkout", `const { newCheckout } = useFlags()`, possible},
		{"new-checkout", `ctx.Flags.NewCheckout.Value`, possible},
		{"new-checkout", `flags->new_checkout`, possible},
		{"new-checkout", `os.Getenv("FEATURE_NEW_CHECKOUT")`, possible},
		{"new-checkout", `isNewCheckoutEnabled()`, possible},
		{"new-checkout", `useNewCheckout()`, possible},
		{"new-checkout", `{{ flags.new-checkout }}`, possible},
		{"new-checkout", `“new-checkout”`, certain},
		{"new-checkout", `unleash.isEnabled("new checkout")`, possible},
		{"maxItems", `total-flags.maxItems`, possible},
		{"checkout-eu", `get("checkout-" + region)`, possible},
		{"checkout-eu", "get(`checkout-${region}`)", possible},
		{"shop.dark-mode", `shopFlag("dark-mode")`, possible},
		{"shop.dark-mode", `config.shop.darkMode.value`, possible},
		{"theme", `get('theme')`, certain},
		{"theme", `enabled?(:theme)`, certain},
		{"theme", `"{\"flag\":\"theme\"}"`, certain},
		{"theme", `flags.theme`, possible},
		{"theme", `themes anthem themeColor`, none},
		{long, `"` + long + `"`, certain},
		{long, `"` + long + `kkk"`, none},
	} {
		require.NoError(t, os.WriteFile("a", []byte(c.text), 0o600))
		result, err := Scan(t.Context(), []string{"."}, Options{Keys: []string{c.key}})
		require.NoError(t, err)
		got := none
		for _, at := range result.References[c.key] {
			got += map[bool]string{false: certain, true: possible}[at.Possible]
		}
		require.Equal(t, c.want, got, c.text)
	}
}

func TestScan_ListsUsesOfConstants(t *testing.T) {
	chdirToTempTree(t, nil)
	for declaration, use := range map[string]string{
		`public const string FastPay = "pm-1";`:                  "IsEnabled(Keys.FastPay)",
		"static final String FAST_PAY =\n\t\"pm-1\";":            "on(FAST_PAY)",
		"const (\n\tFastPay flags.Key = \"pm-1\"\n)":             "on(FastPay)",
		`pub const FAST_PAY: &'static str = "pm-1";`:             "on(FAST_PAY)",
		`FAST_PAY: Final[str] = "pm-1"`:                          "on(FAST_PAY)",
		`export const flags = { fastPay: 'pm-1' }`:               "on(flags.fastPay)",
		`enum Flags { Pay = "pm-1" }`:                            "on(Flags.Pay)",
		"enum class Toggle {\n  KJØP_NÅ(\"pm-1\"),":              "on(Toggle.KJØP_NÅ)",
		`static readonly Flag FastPay = new Flag<bool>("pm-1");`: "FastPay.On()",
		`#define FAST_PAY "pm-1"`:                                "on(FAST_PAY)",
		`define('FAST_PAY', 'pm-1');`:                            "on(FAST_PAY)",
	} {
		require.NoError(t, os.WriteFile("a", []byte("Pay()\n"+use), 0o600))
		require.NoError(t, os.WriteFile("b", []byte(declaration), 0o600))
		found := scanForLocations(t, "pm-1", []string{"."})
		require.Contains(t, found, "a:2", declaration)
		require.NotContains(t, found, "a:1", declaration)
	}
	for _, text := range []string{`{key: "pm-1"}`, `isOn = client.bool("pm-1")`, `if isOn == "pm-1"`} {
		require.NoError(t, os.WriteFile("a", []byte("x.key x.isOn"), 0o600))
		require.NoError(t, os.WriteFile("b", []byte(text), 0o600))
		require.Equal(t, []string{"b:1"}, scanForLocations(t, "pm-1", []string{"."}), text)
	}
}

func TestScan_FindsAliases(t *testing.T) {
	chdirToTempTree(t, map[string]string{"a": "user.canDarkMode()\nNIGHT"})
	scan := func(aliases ...string) (*Result, error) {
		return Scan(t.Context(), []string{"."}, Options{Keys: []string{"dark-mode", "other"}, Aliases: aliases})
	}
	result, err := scan("can{key}", "dark-mode=night")
	require.NoError(t, err)
	require.Equal(t, map[string][]Location{"dark-mode": {{"a", 1, "canDarkMode", true}, {"a", 2, "NIGHT", true}}}, result.References)
	for _, alias := range []string{"night", "dark-mode=", "typo=night", "dark-mode=a b"} {
		_, err := scan(alias)
		require.ErrorContains(t, err, "invalid --alias", alias)
	}
}

func TestScan_ReportsUnsearchedPaths(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	const pointer = "version https://git-lfs.github.com/spec/v1\n"
	chdirToTempTree(t, map[string]string{
		"app/a.go": "", "app/sparse.go": "", "app/big.json": pointer, "app/logo.png": pointer, "shared/b.go": "",
		"app/.gitignore": "ignored/", "app/ignored/c.go": "a-flag",
	})
	require.NoError(t, os.Symlink("../shared", "app/outside"))
	require.NoError(t, os.Symlink("a.go", "app/inside"))
	require.NoError(t, os.Mkdir("app/lib", 0o700))
	gitlink := "-C app update-index --add --cacheinfo 160000," + strings.Repeat("1", 40)
	gitCommands := []string{
		"init app", "-C app add .", gitlink + ",lib", gitlink + ",ignored", "init app/ignored", "-C app/ignored add .",
	}
	for _, args := range gitCommands {
		require.NoError(t, exec.Command("git", strings.Fields(args)...).Run(), args)
	}
	require.NoError(t, os.Remove("app/sparse.go"))
	unsearched := func(dirs []string, excludes ...string) []Unsearched {
		result, err := Scan(t.Context(), dirs, Options{Excludes: excludes})
		require.NoError(t, err)
		return result.Unsearched
	}
	require.ElementsMatch(t, []Unsearched{{"app/big.json", absentLFSFile}, {"app/lib", emptySubmodule}, {"app/sparse.go", absentFile},
		{"app/outside", outsideLink}}, unsearched([]string{"app"}))
	require.Empty(t, unsearched([]string{"app", "shared"}, "lib/", "sparse.go", "*.json"))
	require.Equal(t, []string{"app/ignored/c.go:1"}, scanForLocations(t, "a-flag", []string{"app"}))
}

func TestScan_CountsLinesInEveryEncoding(t *testing.T) {
	const text = "é\r\n\r\n\"theme\"\r\n"
	littleEndian, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	require.NoError(t, err)
	bigEndian, err := unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String(text)
	require.NoError(t, err)
	chdirToTempTree(t, map[string]string{
		"binary": "\x00\x01" + text, "bom": "\ufeff" + text, "cr": "\r\r'theme'", "crlf": text, "empty": "",
		"latin1": "\xe9\n\n'theme'", "minified": "\n\n" + strings.Repeat("x,", 1<<17) +
			"'theme'", "utf16be": bigEndian, "utf16le": littleEndian,
	})
	require.Equal(t, []string{"bom:3", "cr:3", "crlf:3", "latin1:3", "minified:3", "utf16be:3", "utf16le:3"},
		scanForLocations(t, "theme", []string{"."}))
}

func TestScan_IgnoresWhatGitIgnores(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	files := map[string]string{".gitignore": "*.log\r\n!keep.log\n/top\nbuild/\napp/**/gen\n", "app/.gitignore": "local.*\n!app.log\n"}
	const fileNames = "a.go a.log keep.log top app/top app/app.log app/b.log app/local.go app/build/x app/p/gen/x app/p/x local.go"
	for _, name := range strings.Fields(fileNames) {
		files[name] = "a-flag"
	}
	chdirToTempTree(t, files)
	require.NoError(t, exec.Command("git", "init").Run())
	for _, dir := range []string{".", "app"} {
		listed, err := exec.Command("git", "grep", "--untracked", "--line-number", "a-flag", dir).Output()
		require.NoError(t, err)
		require.ElementsMatch(t, strings.Fields(strings.ReplaceAll(string(listed), ":a-flag", "")),
			scanForLocations(t, "a-flag", []string{dir}))
	}
}

func TestScan_HandlesExcludesLinksAndOverlaps(t *testing.T) {
	chdirToTempTree(t, map[string]string{"app/a.go": "a-flag", "app/a.md": "a-flag", "app/flags/dev.yaml": "a-flag"})
	require.NoError(t, os.Symlink("..", "app/loop"))
	require.NoError(t, os.Symlink("app", "current"))
	require.Equal(t, []string{"current/a.go:1"}, scanForLocations(t, "a-flag", []string{"current", "app"}, "*.md", "/flags/"))
	result, err := Scan(t.Context(), []string{"app"}, Options{})
	require.NoError(t, err)
	require.Equal(t, []Unsearched{{filepath.Join("app", "loop"), outsideLink}}, result.Unsearched)
}

func TestScan_RejectsBadInput(t *testing.T) {
	chdirToTempTree(t, map[string]string{"a.go": ""})
	_, err := Scan(t.Context(), []string{"missing"}, Options{})
	require.ErrorContains(t, err, "cannot read missing")
	_, err = Scan(t.Context(), []string{"a.go"}, Options{})
	require.ErrorContains(t, err, "a.go is not a directory")
	_, err = Scan(t.Context(), []string{"."}, Options{Excludes: []string{"[[:nope:]]"}})
	require.ErrorContains(t, err, "invalid --exclude")
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = Scan(canceled, []string{"."}, Options{})
	require.ErrorIs(t, err, context.Canceled)
}

func TestScan_SearchesTrackedFilesThatMatchGitignore(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	chdirToTempTree(t, map[string]string{
		"app/.gitignore": "build/", "app/build/gén.py": "a-flag", "app/build/gone.py": "a-flag", "app/build/untracked.py": "a-flag",
	})
	warnings := func() string {
		result, err := Scan(t.Context(), []string{"app"}, Options{})
		require.NoError(t, err)
		return strings.Join(result.Warnings, "\n")
	}
	require.Contains(t, warnings(), "not a git repository")

	require.NoError(t, exec.Command("git", "-C", "app", "init").Run())
	require.NoError(t, exec.Command("git", "-C", "app", "add", "--force", "build/gén.py", "build/gone.py").Run())
	require.NoError(t, os.Remove("app/build/gone.py"))
	for _, dir := range []string{".", "app"} {
		require.Equal(t, []string{"app/build/gén.py:1"}, scanForLocations(t, "a-flag", []string{dir}), dir)
		require.Empty(t, scanForLocations(t, "a-flag", []string{dir}, "build/"), dir)
	}
	require.Empty(t, warnings())

	t.Setenv("PATH", t.TempDir())
	result, err := Scan(t.Context(), []string{"app"}, Options{})
	require.NoError(t, err)
	require.Contains(t, result.Unsearched[0].Cause, "git ls-files failed")
}

func TestScan_FindsEndOfComputedKey(t *testing.T) {
	chdirToTempTree(t, map[string]string{"a": `f"{provider}-checkout-enabled"
provider + '-checkout-enabled'
Sprintf("%s-checkout-enabled", provider)
"paypal-checkout-enabled"`})
	result, err := Scan(t.Context(), []string{"."}, Options{Keys: []string{"stripe-checkout-enabled"}})
	require.NoError(t, err)
	const suffix = "-checkout-enabled"
	require.Equal(t, []Location{{"a", 1, suffix, true}, {"a", 2, suffix, true}, {"a", 3, suffix, true}},
		result.References["stripe-checkout-enabled"])
}

func TestScan_DoubtsCommonWord(t *testing.T) {
	chdirToTempTree(t,
		map[string]string{"a": strings.Repeat("load(user, \"phones\")\n", 20) + "client.getBooleanValue(\n  \"phones\", false)"})
	result, err := Scan(t.Context(), []string{"."}, Options{Keys: []string{"phones"}})
	require.NoError(t, err)
	require.Len(t, result.References["phones"], 21)
	require.Equal(t, []Location{{File: "a", Line: 22}, {"a", 1, "phones", true}}, result.References["phones"][:2])
}
