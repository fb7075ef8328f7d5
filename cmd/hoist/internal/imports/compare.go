package imports

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/internal/importer"
)

// maxLine is the maximum length of a line in bytes. It exceeds the largest context that a server accepts.
const maxLine = 1 << 20

// line is one input of a comparison: a context, optionally with the old SDK's result for one flag.
type line struct {
	Context map[string]any
	Flag    string
	Value   importer.Raw
	Default evaluator.Value // the default in the application's code
	Variant string

	evalContext *evaluator.Context // Context, converted to the attributes that imported flags use
}

// disagreement is an evaluation result that differs between the old system and hoist.
type disagreement struct {
	Line int        `json:"line"`
	Flag string     `json:"flag"`
	Old  evalResult `json:"old"`
	New  evalResult `json:"new"`

	Context map[string]any `json:"context,omitempty"` // only for posted lines, which cannot be looked up by number
}

// comparison is one run over a file, or over what services post.
type comparison struct {
	*job
	old, new            side // old is nil if only recorded results can be compared
	compared, disagreed int
	found               []disagreement // kept only for JSON and YAML, so that a stream can run for days
	incomplete          atomic.Int64   // posted batches that were only partly compared
}

// compare runs a comparison. The new side is the translated import if there is one, and otherwise what the environment serves.
func (j *job) compare(ctx context.Context, stdin io.Reader, result *importer.Result) error {
	c := comparison{job: j, found: []disagreement{}}
	var err error
	if result != nil {
		for _, it := range result.Items {
			if it.Status == importer.LeftOut {
				j.Notef("warning: %s %s is left out: %s", it.Kind, it.Key, it.Notes[0])
			}
		}
		c.new, err = localSide(result)
	} else {
		c.new, err = j.serverSide()
	}
	if err != nil {
		return err
	}
	if j.ofrep != "" {
		c.old = j.evaluateOFREP
	}
	if j.listen != "" {
		return c.receive(ctx)
	}
	file, err := open(j.contexts, stdin)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // read only
	// Read through a pipe, so that Ctrl-C interrupts a blocked read and the summary is still printed.
	lines, feed := io.Pipe()
	defer lines.Close() //nolint:errcheck // never fails
	go func() {
		_, err := io.Copy(feed, charset.NewReader(file))
		feed.CloseWithError(err)
	}()
	defer context.AfterFunc(ctx, func() { feed.CloseWithError(ctx.Err()) })()
	if err := c.compareLines(ctx, lines); err != nil && (ctx.Err() == nil || j.contexts != "-") {
		return err
	}
	return c.printSummary()
}

func (c *comparison) compareLines(ctx context.Context, from io.Reader) error {
	scanner := bufio.NewScanner(from)
	scanner.Buffer(nil, maxLine)
	number := 1 // line on which the next value begins
	scanner.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		skipped, value := nextValue(data, atEOF)
		number += bytes.Count(skipped, []byte("\n"))
		return len(skipped) + len(value), value, nil
	})
	for ; scanner.Scan(); number += bytes.Count(scanner.Bytes(), []byte("\n")) {
		l, err := c.parse(scanner.Bytes())
		if err != nil {
			return c.badLine(number, err)
		}
		if err := c.compareLine(ctx, number, l); err != nil {
			return err
		}
	}
	if err := scanner.Err(); err != nil {
		return c.badLine(number, err)
	}
	return nil
}

// nextValue returns the next JSON value, which may be on one line, span several, or be an element of an array. value is nil if more input
// is needed. Invalid JSON is returned as it is, for the caller to reject.
func nextValue(data []byte, atEOF bool) (skipped, value []byte) {
	rest := bytes.TrimLeft(data, " \t\r\n,[]")
	if skipped = data[:len(data)-len(rest)]; len(rest) == 0 {
		return skipped, nil
	}
	var whole json.RawMessage
	switch err := json.NewDecoder(bytes.NewReader(rest)).Decode(&whole); {
	case err == nil:
		return skipped, rest[:len(whole)]
	case errors.Is(err, io.ErrUnexpectedEOF) && !atEOF:
		return skipped, nil
	}
	return skipped, rest
}

func (c *comparison) badLine(number int, err error) error {
	return failure.New(`one object per line, such as {"flag": "checkout", "context": {…}, "value": true}`,
		"%s:%d: %v", c.contexts, number, err)
}

func parseLine(text []byte) (l line, err error) {
	var whole map[string]any
	if !importer.Raw(text).IsValid() || text[0] != '{' || importer.Decode(text, &whole) != nil {
		return l, errors.New("expected a JSON object")
	}
	_, wrapped := whole["context"].(map[string]any)
	_, hasFlag := whole["flag"].(string)
	if _, hasValue := whole["value"]; !wrapped && (!hasFlag || !hasValue || whole["context"] != nil) {
		return line{Context: whole}, nil
	}
	if err = importer.Decode(text, &l); err == nil && l.Value != nil && l.Flag == "" {
		err = errors.New("a line with a value also needs a flag")
	}
	if l.Context == nil {
		l.Context = map[string]any{} // the service passed no context
	}
	return l, err
}

// parse decodes and fully validates a line.
func (c *comparison) parse(text []byte) (line, error) {
	l, err := parseLine(text)
	if err != nil {
		return l, err
	}
	if l.Flag != "" {
		l.Flag = c.system.FlagKey(l.Flag)
	}
	l.evalContext, err = c.system.ParseContext(l.Context)
	if err != nil {
		return l, err
	}
	if l.Value == nil && c.old == nil {
		return l, errors.New("the old result is missing; record it in the line, or query the old system with --ofrep")
	}
	return l, nil
}

func (c *comparison) compareLine(ctx context.Context, number int, l line) (err error) {
	var before map[string]evalResult
	if l.Value != nil {
		recorded := evalResult{Variant: l.Variant}
		err = importer.Decode(l.Value, &recorded.Value)
		before = map[string]evalResult{l.Flag: recorded}
	} else {
		before, err = c.old(ctx, l.evalContext, l.Flag)
	}
	if err != nil {
		return err
	}
	after, err := c.new(ctx, l.evalContext, l.Flag)
	if err != nil {
		return err
	}
	for _, key := range importer.Sorted(before) {
		now, known := after[key]
		if !known {
			now.Reason = string(evaluator.ErrorFlagNotFound)
		}
		// If the old SDK returned the default because of a type mismatch, the new SDK does too.
		mistyped := importer.IsScalar(now.Value) && importer.IsScalar(l.Default) && now.Value.Kind() != l.Default.Kind()
		if now.Value.Kind() == evaluator.KindNull || mistyped && before[key].Value.Equal(l.Default) {
			now.Value = l.Default
		}
		c.compareResult(disagreement{Line: number, Flag: key, Old: before[key], New: now}, l)
	}
	return nil
}

// compareResult counts one result and reports it if the two sides disagree. Variant names are compared only if the import preserves them,
// and never for booleans, where the value determines the variant.
func (c *comparison) compareResult(d disagreement, l line) {
	c.compared++
	kind := d.New.Value.Kind()
	named := c.system.NamesVariants && d.Old.Variant != "" && d.New.Variant != "" &&
		kind != evaluator.KindNull && kind != evaluator.KindBool
	if importer.Same(d.Old.Value, d.New.Value) && (!named || importer.Key(d.Old.Variant) == d.New.Variant) {
		return
	}
	posted := c.listen != ""
	if posted {
		d.Context = l.Context
	}
	c.disagreed++
	if c.Output != "table" {
		if !posted || len(c.found) < maxKept {
			c.found = append(c.found, d)
		}
		return
	}
	why := d.New.Reason
	if d.New.Rule != "" {
		why = "rule " + d.New.Rule + ", " + why
	}
	if posted {
		c.Print("%s was %s and is %s: %s, for %s\n", d.Flag, d.Old.text(), d.New.text(), why, string(l.evalContext.AppendCanonical(nil)))
		return
	}
	c.Print("line %d: %s was %s and is %s: %s\n", d.Line, d.Flag, d.Old.text(), d.New.text(), why)
}

func (c *comparison) printSummary() (err error) {
	if c.compared == 0 {
		return failure.New("lines with contexts or recorded results", "%s provided nothing to compare", cmp.Or(c.contexts, c.listen))
	}
	incomplete := c.incomplete.Load()
	if c.Output == "table" {
		c.Print("%s compared, %d disagree\n", english.Plural(c.compared, "result", ""), c.disagreed)
		if incomplete > 0 {
			c.Print("%s only partly compared\n", english.Plural(int(incomplete), "batch", ""))
		}
	} else {
		err = c.ShowJSON(map[string]any{
			"compared":          c.compared,
			"disagree":          c.disagreed,
			"disagreements":     c.found,
			"incompleteBatches": incomplete,
		})
	}
	if c.disagreed > 0 {
		return cmp.Or[error](err, &failure.Error{Code: failure.ExitDifferent})
	}
	if incomplete > 0 && err == nil {
		return failure.New("fix the cause in the warning, and compare again", "not every result was compared")
	}
	return err
}

func (r evalResult) text() string {
	if r.Value.Kind() == evaluator.KindNull {
		return "the default in your code"
	}
	if r.Variant == "" {
		return string(r.Value.AppendJSON(nil))
	}
	return fmt.Sprintf("%s (%s)", r.Value.AppendJSON(nil), r.Variant)
}
