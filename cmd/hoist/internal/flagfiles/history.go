package flagfiles

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
)

// Commit is one commit of a git repository. Author is the name and email address, and Date is in RFC 3339 format.
type Commit struct{ ID, Author, Date, Message string }

// History reads a folder at its past commits. It uses a private index and work tree, so the user's checkout is not modified.
type History struct {
	Folder  string // relative to the repository root; empty or ending in a slash
	source  Source
	scratch string
}

// OpenHistory finds the repository of a folder. The caller must close the result.
func OpenHistory(ctx context.Context, s Source) (h *History, err error) {
	h = &History{source: s}
	h.Folder, err = h.git(ctx, nil, "rev-parse", "--show-prefix")
	if err != nil {
		return nil, err
	}
	h.scratch, err = os.MkdirTemp("", "hoist-history-")
	return h, err
}

// Close removes the work tree.
func (h *History) Close() error { return os.RemoveAll(h.scratch) }

// Since lists the commits after the given one that changed the folder, oldest first, or all of them if commit is empty. It follows only
// first parents, which are the states that the branch has had.
func (h *History) Since(ctx context.Context, commit string) ([]Commit, error) {
	span := "HEAD"
	if commit != "" {
		if _, err := h.git(ctx, nil, "merge-base", "--is-ancestor", "--end-of-options", commit, "HEAD"); err != nil {
			return nil, failure.New("git pull, git fetch --unshallow, or --since with a commit of this branch",
				"cannot resume after commit %q: it is not in the history of %s", commit, h.source.Path)
		}
		span = commit + "..HEAD"
	}
	out, err := h.git(ctx, nil, "log", "-z", "--first-parent", "--reverse", "--no-show-signature", "--no-follow", "--encoding=UTF-8",
		"--format=%H%x00%aN <%aE>%x00%aI%x00%B", "--end-of-options", span, "--", ".")
	var commits []Commit
	for f := strings.Split(out, "\x00"); len(f) >= 4; f = f[4:] {
		commits = append(commits, Commit{ID: f[0], Author: f[1], Date: f[2], Message: f[3]})
	}
	return commits, err
}

// Read reads the folder's files at commit c, like the package-level Read.
func (h *History) Read(ctx context.Context, a *command.App, c Commit) (*Loaded, error) {
	snapshot := h.source
	snapshot.Path = filepath.Join(h.scratch, "tree")
	if err := os.MkdirAll(snapshot.Path, 0o700); err != nil {
		return nil, err
	}
	own := []string{"GIT_INDEX_FILE=" + filepath.Join(h.scratch, "index"), "GIT_WORK_TREE=" + snapshot.Path}
	tree := c.ID + ":" + h.Folder
	if _, err := h.git(ctx, own, "read-tree", "--reset", "-u", "--no-sparse-checkout", "--no-recurse-submodules", tree); err != nil {
		return nil, err
	}
	l, err := Read(a, &snapshot)
	if err != nil {
		return nil, failure.New(failure.From(err).Try, "%s",
			output.Lines(strings.ReplaceAll(failure.From(err).Message, snapshot.Path, h.source.Path)))
	}
	for i, f := range l.Findings {
		l.Findings[i].File = filepath.Join(h.source.Path, strings.TrimPrefix(f.File, snapshot.Path))
	}
	return l, nil
}

// ReadCommit reads the files of a folder as they were at a commit. It returns nil if the commit has no such folder.
func ReadCommit(ctx context.Context, a *command.App, s Source, commit string) (*Loaded, error) {
	h, err := OpenHistory(ctx, s)
	if err != nil {
		return nil, err
	}
	defer h.Close() //nolint:errcheck // a leftover temporary folder is harmless
	id, err := h.git(ctx, nil, "rev-parse", "--verify", "--end-of-options", commit+"^{commit}")
	if err != nil {
		return nil, failure.New("git fetch, or another commit", "commit %q not found", commit)
	}
	if files, err := h.git(ctx, nil, "ls-tree", id, "."); err != nil || files == "" {
		return nil, err
	}
	return h.Read(ctx, a, Commit{ID: id})
}

func (h *History) git(ctx context.Context, variables []string, args ...string) (string, error) {
	var stderr strings.Builder
	git := exec.CommandContext(ctx, "git", append([]string{"-C", h.source.Path}, args...)...)
	git.Env, git.Stderr = append(os.Environ(), variables...), &stderr
	out, err := git.Output()
	if err != nil {
		return "", failure.New("a folder of a git repository, with git installed", "cannot read the history of %s: %s", h.source.Path,
			cmp.Or(strings.TrimSpace(stderr.String()), err.Error()))
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}
