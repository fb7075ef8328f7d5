package program

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const repositoryRoot = "../../../../"

// readManualPages returns every page of the manual by its path in the repository.
func readManualPages(t *testing.T) map[string]string {
	t.Helper()
	pages := map[string]string{}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "docs/reference/*/*.md", "examples/*.md", "sdk/spec/*.md"} {
		paths, err := filepath.Glob(repositoryRoot + pattern)
		require.NoError(t, err)
		for _, path := range paths {
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			pages[strings.TrimPrefix(filepath.ToSlash(path), repositoryRoot)] = string(data)
		}
	}
	return pages
}

// metricDeclaration matches the name of a metric that is followed by its help.
const metricDeclaration = `"(hoist_[a-z_]+)",\s*(?:Help: +)?"`

// Metrics and exit codes are documented by hand, so check for missing and obsolete entries.
func TestManual_ListsEveryMetricAndExitCode(t *testing.T) {
	pages := readManualPages(t)
	inTables := func(page, pattern string) []string {
		return uniqueSubmatches(pages[page], `(?m)^\| `+pattern+` \|`)
	}
	require.Equal(t, findInSourceCode(t, metricDeclaration), inTables("docs/reference/metrics.md", "`(hoist_[a-z_]+)`"))
	require.Equal(t, findInSourceCode(t, `(?m)^\s+[eE]xit[A-Z]\w+\s+= (\d+)\b`), inTables("docs/reference/commands.md", `(\d+)`))
}

// findInSourceCode returns the matches of pattern in the source code.
func findInSourceCode(t *testing.T, pattern string) []string {
	t.Helper()
	var all strings.Builder
	require.NoError(t, filepath.WalkDir(repositoryRoot, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		data, err := os.ReadFile(path)
		all.Write(data)
		return err
	}))
	return uniqueSubmatches(all.String(), pattern)
}

// uniqueSubmatches returns the distinct submatches of pattern, sorted.
func uniqueSubmatches(text, pattern string) (found []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	slices.Sort(found)
	return slices.Compact(found)
}

var (
	codePattern    = regexp.MustCompile("(?s)```.*?```|<!-- begin.*?<!-- end|`[^`\n]*`")
	linkPattern    = regexp.MustCompile(`\]\(([^)\s]*)\)`)
	headingPattern = regexp.MustCompile(`(?m)^#+ (.*)$`)

	nonAnchorCharPattern = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

func TestManual_LinksResolveAndLinesFit(t *testing.T) {
	pages := readManualPages(t)
	for page, text := range pages {
		text = codePattern.ReplaceAllStringFunc(text, func(code string) string {
			return "X" + strings.Repeat("\n", strings.Count(code, "\n"))
		})
		for _, match := range linkPattern.FindAllStringSubmatch(text, -1) {
			target, anchor, _ := strings.Cut(match[1], "#")
			if strings.Contains(target, "://") {
				continue
			}
			path := page
			if target != "" {
				path = filepath.ToSlash(filepath.Join(filepath.Dir(page), target))
			}
			_, statErr := os.Stat(repositoryRoot + path)
			linked, _ := os.ReadFile(repositoryRoot + path) // a folder has no anchors
			if statErr != nil || anchor != "" && !slices.Contains(headingAnchors(string(linked)), anchor) {
				t.Errorf("%s: broken link %s", page, match[1])
			}
		}
		for i, line := range strings.Split(linkPattern.ReplaceAllString(text, "]"), "\n") {
			if len([]rune(line)) > 140 && !strings.HasPrefix(line, "|") {
				t.Errorf("%s:%d: the line is longer than 140 characters", page, i+1)
			}
		}
	}
}

// The architecture page refers to files, which may be moved.
func TestManual_ReferencedFilesExist(t *testing.T) {
	prose := featureRow.ReplaceAllString(readManualPages(t)[architecturePage], "")
	for _, path := range uniqueSubmatches(prose, "`([a-z]+/[^ `]+)`") {
		_, err := os.Stat(repositoryRoot + path)
		require.NoError(t, err)
	}
}

const architecturePage = "ARCHITECTURE.md"

func TestManual_CentralQuestionsNameExistingFunctions(t *testing.T) {
	rows := regexp.MustCompile("\\? \\| `(\\w+)` \\| `(.+)` \\|").FindAllStringSubmatch(readManualPages(t)[architecturePage], -1)
	require.NotEmpty(t, rows)
	for _, row := range rows {
		source, err := os.ReadFile(repositoryRoot + row[2])
		require.NoError(t, err)
		require.True(t, regexp.MustCompile(`\nfunc (\(.*?\) )?`+row[1]+`\(`).Match(source), "%s does not declare %s", row[2], row[1])
	}
}

// featureRow matches a row of the map of features, the only table of the architecture page with six columns.
var featureRow = regexp.MustCompile(`(?m)^\|[^|\n]*` + strings.Repeat(`\|([^|\n]*)`, 5) + `\|$`)

func TestManual_FeatureMapNamesExistingFiles(t *testing.T) {
	columnFolders := []string{"fsm/", "", "transport/internal/operations/", "cmd/hoist/internal/cli/", "web/app/src/"}
	rows := featureRow.FindAllStringSubmatch(readManualPages(t)[architecturePage], -1)
	require.NotEmpty(t, rows)
	for _, row := range rows {
		for i, folder := range columnFolders {
			for _, prefix := range uniqueSubmatches(row[1+i], "`([^`]+)`") {
				files, err := filepath.Glob(repositoryRoot + folder + prefix + "*")
				require.NoError(t, err)
				require.NotEmpty(t, files, "no file begins with %s%s", folder, prefix)
			}
		}
	}
}

// headingAnchors returns the anchors that GitHub generates for the headings.
func headingAnchors(text string) (all []string) {
	for _, match := range headingPattern.FindAllStringSubmatch(text, -1) {
		name := nonAnchorCharPattern.ReplaceAllString(strings.ToLower(match[1]), "")
		all = append(all, strings.ReplaceAll(name, " ", "-"))
	}
	return all
}

func TestManual_IndexListsEveryPage(t *testing.T) {
	pages := readManualPages(t)
	for page := range pages {
		generated := strings.Count(page, "/") > 2 // the index of its splitReference lists it
		if name, ok := strings.CutPrefix(page, "docs/"); ok && name != "README.md" && !generated {
			require.Contains(t, pages["docs/README.md"], "]("+name+")", "add %s to docs/README.md", page)
		}
	}
}
