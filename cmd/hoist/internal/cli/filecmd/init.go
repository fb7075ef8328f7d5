package filecmd

import (
	_ "embed" // for the starter files
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/internal/format/schema"
)

var (
	//go:embed starter/flags.yaml
	starterFlags []byte
	//go:embed starter/segments.yaml
	starterSegments []byte
)

// Init returns the "hoist init" command, which needs no server.
func Init(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use: "init [DIR]", Short: "Create a folder with commented flag files and their JSON Schema",
		Long: `Create starter files in DIR, or in ./flags: flags.yaml, segments.yaml, and the JSON Schema that editors use for completion.
If one of these files exists, nothing is written.`,
		Example: "  hoist init\n  hoist init deploy/flags", Args: command.Between(0, "DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir := "flags"
			if len(args) == 1 {
				dir = args[0]
			}
			if dir == "" {
				return failure.Usage(cmd, "DIR is empty")
			}
			return writeStarter(a, dir)
		},
	}
}

func writeStarter(a *command.App, dir string) error {
	flagSchema, err := schema.Document("hoist flags", schema.Flags())
	if err != nil {
		return err
	}
	files := []struct {
		path string
		data []byte
	}{
		{filepath.Join(dir, "flags.yaml"), starterFlags},
		{filepath.Join(dir, "segments.yaml"), starterSegments},
		{filepath.Join(dir, ".schema", "flags.json"), flagSchema}, // hidden, because apply reads every other JSON file as flags
	}
	for _, file := range files {
		if _, err := os.Lstat(file.path); err == nil {
			return failure.New("another folder, or hoist schema flags for only the schema",
				"%s already exists; nothing was written", file.path)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return failure.New("another folder", "%v", err)
		}
	}
	for _, file := range files {
		if err := createFile(file.path, file.data); err != nil {
			return failure.New("another folder", "%v", err)
		}
		fmt.Fprintln(a.Stdout, file.path)
	}
	a.Notef("to serve these flags locally, run: hoist dev %s", dir)
	return nil
}

// createFile writes a new file and its folders. It fails if the file exists.
func createFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	return errors.Join(err, file.Close())
}
