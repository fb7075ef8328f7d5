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

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/manifest"
	"github.com/hoistflags/hoist/fsm/manifest/importer"
)

// maxLine is more than any context that a server takes.
const maxLine = 1 << 20

// line is a context, alone or with what the old SDK answered for one flag.
type line struct {
	Context map[string]any
	Flag    string
	Value   importer.Raw
	Default evaluator.Value // what the application uses when it is served no value
	Variant string

	who *evaluator.Context // Context as imported flags ask about it
}

// disagreement is one answer that changes with the move.
type disagreement struct {
	Line int    `json:"line"`
	Flag string `json:"flag"`
	Old  answer `json:"old"`
	New  answer `json:"new"`

	Context map[string]any `json:"context,omitempty"` // of a posted line, which nobody can look up
}

// comparison is one run over a file, or over what services post.
type comparison struct {
	*job
	old, new        side // old is nil where only recorded answers can be compared
	compared, wrong int
	found           []disagreement // kept only for JSON and YAML, so that a stream can run for days
	incomplete      atomic.Int64   // posted batches that were not compared whole
}

// compare takes for the new side the translation if there is one, and else what the environment serves.
func (j *job) compare(ctx context.Context, stdin io.Reader, result *importer.Result) error {
	c := comparison{job: j, found: []disagreement{}}
	var err error
	if result != nil {
		for _, it := range result.Items {
			if it.Status == importer.LeftOut {
				j.Talk("warning: %s %s is left out: %s", it.Kind, it.Key, it.Notes[0])
			}
		}
		c.new, err = translated(result)
	} else {
		c.new, err = j.served()
	}
	if err != nil {
		return err
	}
	if j.ofrep != "" {
		c.old = j.askOld
	}
	if j.listen != "" {
		return c.receive(ctx)
	}
	file, err := open(j.contexts, stdin)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // read only: nothing can be lost
	// Through a pipe of its own, so that Ctrl-C ends a read that waits for the next line, and the sum is still printed.
	lines, feed := io.Pipe()
	defer lines.Close() //nolint:errcheck // never fails
	go func() { feed.CloseWithError(copyText(feed, file)) }()
	defer context.AfterFunc(ctx, func() { feed.CloseWithError(ctx.Err()) })()
	if err := c.lines(ctx, lines); err != nil && (ctx.Err() == nil || j.contexts != "-") {
		return err
	}
	return c.sum()
}

// copyText passes UTF-8 on as it comes. A file with a byte order mark is read whole.
func copyText(to io.Writer, file io.Reader) error {
	from := bufio.NewReader(file)
	if first, err := from.Peek(1); err != nil {
		return err
	} else if first[0] < 0xef {
		_, err = from.WriteTo(to)
		return err
	}
	data, err := readAll(from)
	if err == nil {
		_, err = to.Write(manifest.Text(data))
	}
	return err
}

func (c *comparison) lines(ctx context.Context, from io.Reader) error {
	scanner := bufio.NewScanner(from)
	scanner.Buffer(nil, maxLine)
	number := 1 // of the line in which the next value begins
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
		if err := c.line(ctx, number, l); err != nil {
			return err
		}
	}
	if err := scanner.Err(); err != nil {
		return c.badLine(number, err)
	}
	return nil
}

// nextValue finds a JSON value whether it has a line, is indented over several, or stands in a list. It is nil while more must be read.
// What is no JSON is handed on as it is, to be refused.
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
	return failure.New(`one object per line, such as {"flag": "checkout", "context": {…}, "value": true}`, "%s:%d: %v", c.contexts, number, err)
}

func parseLine(text []byte) (l line, err error) {
	var whole map[string]any
	if !importer.Raw(text).IsValid() || text[0] != '{' || importer.Decode(text, &whole) != nil {
		return l, errors.New("this line is no object of JSON")
	}
	_, wrapped := whole["context"].(map[string]any)
	_, hasFlag := whole["flag"].(string)
	if _, hasValue := whole["value"]; !wrapped && (!hasFlag || !hasValue || whole["context"] != nil) {
		return line{Context: whole}, nil
	}
	if err = importer.Decode(text, &l); err == nil && l.Value != nil && l.Flag == "" {
		err = errors.New("a value needs its flag")
	}
	if l.Context == nil {
		l.Context = map[string]any{} // the service passed none
	}
	return l, err
}

// parse finds all that can be wrong with a line.
func (c *comparison) parse(text []byte) (line, error) {
	l, err := parseLine(text)
	if err != nil {
		return l, err
	}
	if l.Flag != "" {
		l.Flag = c.system.FlagKey(l.Flag)
	}
	if l.who, err = c.system.ParseContext(l.Context); err != nil {
		return l, err
	}
	if l.Value == nil && c.old == nil {
		return l, errors.New("the old answer is missing; record it in the line, or let --ofrep ask the old system")
	}
	return l, nil
}

func (c *comparison) line(ctx context.Context, number int, l line) (err error) {
	var before map[string]answer
	if l.Value != nil {
		recorded := answer{Variant: l.Variant}
		err = importer.Decode(l.Value, &recorded.Value)
		before = map[string]answer{l.Flag: recorded}
	} else {
		before, err = c.old(ctx, l.who, l.Flag)
	}
	if err != nil {
		return err
	}
	after, err := c.new(ctx, l.who, l.Flag)
	if err != nil {
		return err
	}
	for _, key := range importer.Sorted(before) {
		now, known := after[key]
		if !known {
			now.Reason = string(evaluator.ErrorFlagNotFound)
		}
		// Where the old SDK gave the default because it was asked for another type, the new one does too.
		mistyped := importer.IsScalar(now.Value) && importer.IsScalar(l.Default) && now.Value.Kind() != l.Default.Kind()
		if now.Value.Kind() == evaluator.KindNull || mistyped && before[key].Value.Equal(l.Default) {
			now.Value = l.Default
		}
		c.judge(disagreement{Line: number, Flag: key, Old: before[key], New: now}, l)
	}
	return nil
}

// judge compares the names of variants only where they came over. A boolean has one variant for each value, so its name says no more.
func (c *comparison) judge(d disagreement, l line) {
	c.compared++
	kind := d.New.Value.Kind()
	named := c.system.NamesVariants && d.Old.Variant != "" && d.New.Variant != "" && kind != evaluator.KindNull && kind != evaluator.KindBool
	if importer.Same(d.Old.Value, d.New.Value) && (!named || importer.Key(d.Old.Variant) == d.New.Variant) {
		return
	}
	posted := c.listen != ""
	if posted {
		d.Context = l.Context
	}
	if c.wrong++; c.Output != "table" {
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
		c.Print("%s was %s and is %s: %s, for %s\n", d.Flag, d.Old.text(), d.New.text(), why, string(l.who.AppendCanonical(nil)))
		return
	}
	c.Print("line %d: %s was %s and is %s: %s\n", d.Line, d.Flag, d.Old.text(), d.New.text(), why)
}

func (c *comparison) sum() (err error) {
	if c.compared == 0 {
		return failure.New("lines with contexts or recorded answers", "%s gave nothing to compare", cmp.Or(c.contexts, c.listen))
	}
	incomplete := c.incomplete.Load()
	if c.Output == "table" {
		c.Print("%d answer(s) compared, %d disagree\n", c.compared, c.wrong)
		if incomplete > 0 {
			c.Print("%d batch(es) not compared whole\n", incomplete)
		}
	} else {
		err = c.ShowJSON(map[string]any{"compared": c.compared, "disagree": c.wrong, "disagreements": c.found, "incompleteBatches": incomplete})
	}
	if c.wrong > 0 {
		return cmp.Or[error](err, &failure.Error{Code: failure.ExitDifferent})
	}
	if incomplete > 0 && err == nil {
		return failure.New("mend what the warning names, and compare again", "not every answer was compared")
	}
	return err
}

func (a answer) text() string {
	if a.Value.Kind() == evaluator.KindNull {
		return "the default in your code"
	}
	if a.Variant == "" {
		return string(a.Value.AppendJSON(nil))
	}
	return fmt.Sprintf("%s (%s)", a.Value.AppendJSON(nil), a.Variant)
}
