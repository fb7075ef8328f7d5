package program

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const staleReference = "%s is stale; run: go test ./cmd/hoist/internal/program -run TestManual_Generated -update"

// splitReference is a generated reference with one page for each group. Its index is a part of docs/reference/NAME.md, and its pages are
// the whole content of the folder docs/reference/NAME.
type splitReference struct {
	index string
	pages map[string]string // by file name
}

var anchorLinkPattern = regexp.MustCompile(`\]\(#[^)]+`)

// resolveLinks points each link of the form (#anchor) to the page that has the heading.
func (r *splitReference) resolveLinks(t *testing.T, name string) {
	t.Helper()
	indexPage := "../" + name + ".md"
	pageOf := map[string]string{}
	for _, anchor := range headingAnchors(r.index) {
		pageOf[anchor] = indexPage
	}
	for page, text := range r.pages {
		for _, anchor := range headingAnchors(text) {
			pageOf[anchor] = page
		}
	}
	resolve := func(page, folder, text string) string {
		return anchorLinkPattern.ReplaceAllStringFunc(text, func(link string) string {
			anchor := strings.TrimPrefix(link, "](#")
			require.NotEmpty(t, pageOf[anchor], "%s: no heading has the anchor %s", page, anchor)
			if pageOf[anchor] == page {
				return link
			}
			return "](" + folder + pageOf[anchor] + "#" + anchor
		})
	}
	r.index = resolve(indexPage, name+"/", r.index)
	for page, text := range r.pages {
		r.pages[page] = resolve(page, "", text)
	}
}

// checkPages compares the folder with the pages. With -update, it first replaces the folder.
func (r *splitReference) checkPages(t *testing.T, name string) {
	t.Helper()
	folder := repositoryRoot + "docs/reference/" + name + "/"
	if *updateReference {
		require.NoError(t, os.RemoveAll(folder))
		require.NoError(t, os.Mkdir(folder, 0o755))
	}
	for page, text := range r.pages {
		text = "<!-- begin generated page -->\n" + text + "\n<!-- end generated page -->\n"
		if *updateReference {
			require.NoError(t, os.WriteFile(folder+page, []byte(text), 0o644))
		} else if old, err := os.ReadFile(folder + page); err != nil || string(old) != text {
			t.Errorf(staleReference, name+"/"+page)
		}
	}
	files, err := os.ReadDir(folder)
	require.NoError(t, err)
	require.Len(t, files, len(r.pages), staleReference, name)
}
