package docs_test

import (
	"fmt"
	"go/scanner"
	"go/token"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// replacedTerms lists paraphrases that have a standard term in concepts.md. Only unambiguous ones are listed: "answer" and "share" have
// legitimate uses. The patterns do not match the Go identifiers that releases have fixed.
var replacedTerms = []struct{ pattern, use string }{
	{`people`, "users, operators or approvers"},
	{`[Ss]omebody|[Ee]verybody|[Aa]nybody|[Ww]hoever|nobody`, "the caller, a user, all users, no user"},
	{`[Gg]o(es|ing)? on|went on`, "continue, resume or advance"},
	{`[Tt](ake|akes|aken|aking|ook) (it |them |the \w+ )?back`, "roll back, abort or revert"},
	{`refus(e|es|ed|ing|al|als)`, "reject, or error"},
	{`judg(e|es|ed|ing)`, "evaluate, validate or check"},
	{`(tells|says) whether`, "reports whether"},
	{`texts`, "strings"},
	{`length of time`, "duration"},
	{`random pauses?`, "jittered backoff"},
	{`[Tt]he web page`, "the web UI"},
	{`Moving in`, "migration"},
	{`for good`, "permanently"},
}

var (
	// exempt matches standard usage, and released names: code spans, a protobuf field and a benchmark column.
	exempt = regexp.MustCompile(
		"(?i)connection (is |was )?refused|refus\\w+ (the |a |every |new )?connections?|`[^`\n]*`|\\w+ people = \\d+;|\\| refused \\|")

	proseExtensions = []string{".md", ".proto", ".yaml", ".tpl", ".sh", ".txt"}
	codeExtensions  = []string{".ts", ".tsx", ".js", ".mjs", ".jsx", ".py", ".json"}
	// skipped holds recorded data, generated files, and text that released versions have stored.
	skipped = regexp.MustCompile(
		`testdata/|^conformance/released/(\w{7}/|.*\.txt)|^web/dist/|^transport/api/|lock\.json$|^evaluator/message/frozen\.go$|glossary_test\.go$`,
	)

	stringOrComment = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"|(?://|#|^\s*\*|/\*).*|>[^<>{}=]+<`)
)

func TestGlossary_ReplacedTermsAreAbsent(t *testing.T) {
	files, err := exec.Command("git", "-C", "..", "ls-files").Output()
	if err != nil {
		t.Skip("not a git checkout")
	}
	var alternatives []string
	for _, term := range replacedTerms {
		alternatives = append(alternatives, "("+strings.ReplaceAll(term.pattern, "(", "(?:")+")")
	}
	replaced := regexp.MustCompile(`(?:^|[^\w.-])(?:` + strings.Join(alternatives, "|") + `)(?:$|[^\w(-])`)
	checked := 0
	for file := range strings.FieldsSeq(string(files)) {
		if skipped.MatchString(file) {
			continue
		}
		for _, p := range prose(t, file) {
			checked++
			if match := replaced.FindStringSubmatch(exempt.ReplaceAllString(p.text, "")); match != nil {
				i := slices.IndexFunc(match[1:], func(s string) bool { return s != "" })
				t.Errorf("%s: replace %q with %s", p.position, match[1+i], replacedTerms[i].use)
			}
		}
	}
	require.NotZero(t, checked)
}

type passage struct{ position, text string }

// prose returns the lines of a document, or the comments and multi-word strings of a source file. Test data in Go tests is not prose.
func prose(t *testing.T, file string) (passages []passage) {
	extension := path.Ext(file)
	if extension != ".go" && !slices.Contains(proseExtensions, extension) && !slices.Contains(codeExtensions, extension) {
		return nil
	}
	source, err := os.ReadFile("../" + file)
	require.NoError(t, err)
	add := func(line int, text string) {
		if strings.Contains(text, " ") {
			passages = append(passages, passage{fmt.Sprintf("%s:%d", file, line), text})
		}
	}
	if extension == ".go" {
		lines := token.NewFileSet().AddFile(file, -1, len(source))
		var s scanner.Scanner
		s.Init(lines, source, nil, scanner.ScanComments)
		for position, kind, text := s.Scan(); kind != token.EOF; position, kind, text = s.Scan() {
			if kind == token.COMMENT || kind == token.STRING && !strings.HasSuffix(file, "_test.go") {
				add(lines.Line(position), strings.Trim(text, "`"))
			}
		}
		return passages
	}
	for i, line := range strings.Split(string(source), "\n") {
		if slices.Contains(proseExtensions, extension) {
			add(i+1, line)
			continue
		}
		for _, text := range stringOrComment.FindAllString(line, -1) {
			add(i+1, text)
		}
	}
	return passages
}
