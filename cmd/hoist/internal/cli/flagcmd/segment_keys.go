package flagcmd

import (
	"context"
	"errors"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/keyfile"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const keyFileHelp = `--keys-from reads one key per line, or a column of a CSV file, in UTF-8 or UTF-16. The first row is a key unless you pass --header or
--column NAME. If the file is ambiguous, nothing is written and the error names the option that resolves it. All keys are written in one
step, or none.`

const (
	maxKeyFile           = 512 << 20
	keyFileMemoryFactor  = 5                      // bytes of memory for each byte of a file, until its keys are sent
	progressKeyThreshold = 50_000                 // from this many keys on, a write reports progress
	timeoutPerKey        = 120 * time.Microsecond // added to the default timeout: two minutes for a million keys
	progressInterval     = 2 * time.Second
)

// keyFileOptions holds the options with which segment commands read keys from files.
type keyFileOptions struct {
	path    string // --keys-from
	options keyfile.Options
}

// keyFilePath is an option that names one key file. Unlike a string option, it does not let a second file silently replace the first.
type keyFilePath struct{ path *string }

func (k keyFilePath) String() string { return *k.path }
func (keyFilePath) Type() string     { return "string" }

func (k keyFilePath) Set(path string) error {
	if *k.path != "" && input.Trim(*k.path) != input.Trim(path) {
		return errors.New("the option takes one file; add the keys of further files with hoist segment add")
	}
	*k.path = path
	return nil
}

func (k *keyFileOptions) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.Var(keyFilePath{&k.path}, "keys-from", "file with one key per line, or CSV; - reads standard input")
	f.StringVar(&k.options.Column, "column", "", "CSV column with the keys: its header, or its position from 1")
	f.StringVar(&k.options.Delimiter, "delimiter", "",
		"CSV delimiter: one character, tab, or none to read each line literally (default: detected)")
	f.BoolVar(&k.options.Header, "header", false, "skip the first row of the key file")
	f.BoolVar(&k.options.NoHeader, "no-header", false, "read the first row of the key file as a key, even if it differs from the others")
}

// keyArguments returns the keys among args. The argument "-" is short for --keys-from -.
func (k *keyFileOptions) keyArguments(cmd *cobra.Command, args []string) ([]string, error) {
	if !slices.Contains(args, "-") {
		return args, nil
	}
	if k.path != "" {
		return nil, failure.Usage(cmd, "the argument - reads standard input and cannot be combined with --keys-from")
	}
	k.path = "-"
	return slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "-" }), nil
}

// check rejects options that contradict each other or have no effect. hasFile reports whether the command reads any key file.
func (k *keyFileOptions) check(cmd *cobra.Command, hasFile bool) error {
	switch {
	case k.options.Header && k.options.NoHeader:
		return failure.Usage(cmd, "--header and --no-header are mutually exclusive")
	case cmd.Flags().Changed("header") && !k.options.Header:
		return failure.Usage(cmd, "use --no-header instead of --header=false")
	case !hasFile && k.options != keyfile.Options{}:
		return failure.Usage(cmd, "--column, --delimiter, --header and --no-header need --keys-from")
	}
	return nil
}

// read returns the literal keys followed by those in the file at path, if there is one. It reports how the file was interpreted.
func (k *keyFileOptions) read(cmd *cobra.Command, a *command.App, literal []string, path string) ([]string, error) {
	if path == "" {
		return literal, nil
	}
	name, reader := "standard input", cmd.InOrStdin()
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, failure.New("another file", "cannot read the keys: %v", err)
		}
		defer file.Close() //nolint:errcheck // read only
		name, reader = path, file
	}
	limit := min(maxKeyFile, debug.SetMemoryLimit(-1)/keyFileMemoryFactor)
	data, err := io.ReadAll(io.LimitReader(reader, limit+1))
	if err != nil {
		return nil, failure.New("another file", "cannot read the keys: %v", err)
	}
	if len(data) > maxKeyFile {
		return nil, failure.New("export only the key column", "%s is larger than %d MiB", name, maxKeyFile>>20)
	}
	if int64(len(data)) > limit {
		return nil, failure.New("export only the key column, or raise the memory limit",
			"%s is larger than the %d MiB that fit into the memory limit of this process", name, limit>>20)
	}
	stop := showProgress(a, "reading "+name)
	result, err := keyfile.Parse(data, k.options)
	stop()
	if err != nil {
		return nil, failure.Usage(cmd, "%s: %v", name, err)
	}
	for _, note := range result.Notes {
		a.Notef("%s: %s", name, note)
	}
	a.Notef("%s: read %s, from %.80q to %.80q",
		name, english.Plural(len(result.Keys), "key", ""), result.Keys[0], result.Keys[len(result.Keys)-1])
	return append(literal, result.Keys...), nil
}

// literalKeys returns the keys that are given on the command line. A key with a comma must be in double quotes, because it could be meant
// as a list. remedy says how to give several keys.
func literalKeys(args []string, remedy string) (keys []string, err error) {
	for _, key := range args {
		if strings.Contains(key, ",") {
			if !strings.HasPrefix(key, `"`) || !strings.HasSuffix(key, `"`) {
				return nil, &failure.Error{Code: failure.ExitUsage, Message: output.Sprintf("invalid key %.80q: it contains a comma", key),
					Try: output.Sprintf("%s; if this is one key, write %s", remedy, output.ShellWord(`"`+key+`"`))}
			}
			key = key[1 : len(key)-1]
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// warnOfFileNames warns if a key on the command line names a file. It is a valid key, so that is not an error.
func warnOfFileNames(a *command.App, keys []string) {
	isFile := func(key string) bool {
		info, err := os.Stat(key)
		return err == nil && info.Mode().IsRegular()
	}
	if i := slices.IndexFunc(keys, isFile); i >= 0 {
		a.Notef("warning: %.80q is used as a key; to read the file with that name, use --keys-from", keys[i])
	}
}

// writeKeys sends a segment write with this many keys and reports the result. A large write gets a longer default timeout and shows
// progress. It is still a single request, because batches could leave a segment half written.
func writeKeys(cmd *cobra.Command, a *command.App, w *command.Writing, segment, pastTense string, keys int,
	call func(context.Context, *remote.Node, *hoistv1.WriteOptions) (*hoistv1.SegmentReceipt, error)) error {
	// A small server would reject such a request for its size, and suggest more memory.
	if keys > evaluator.MaxSegmentKeys && cmd.Name() != "remove" {
		return failure.New("divide the keys between several segments",
			"too many keys: %d, but a segment lists at most %d", keys, evaluator.MaxSegmentKeys)
	}
	large := keys >= progressKeyThreshold
	if large && !cmd.Flags().Changed("timeout") {
		a.Timeout += (time.Duration(keys) * timeoutPerKey).Round(time.Second)
	}
	n, err := a.Connect()
	if err != nil {
		return err
	}
	return writeSegment(cmd.Context(), a, n, w, segment, pastTense,
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.SegmentReceipt, error) {
			if large {
				a.Notef("sending %d keys in one write (timeout %s)", keys, a.Timeout)
				stop := showProgress(a, "waiting for the server")
				defer stop()
			}
			return call(ctx, n, o)
		})
}

// showProgress prints the activity and the elapsed time to standard error at intervals until stop is called.
func showProgress(a *command.App, activity string) (stop func()) {
	started, done := time.Now(), make(chan struct{})
	var printer sync.WaitGroup
	printer.Go(func() {
		ticker := time.NewTicker(progressInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				a.Notef("%s: %s", activity, time.Since(started).Round(time.Second))
			case <-done:
				return
			}
		}
	})
	return func() {
		close(done)
		printer.Wait()
	}
}
