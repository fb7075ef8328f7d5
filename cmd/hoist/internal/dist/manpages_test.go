package main

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/program"
)

func TestManPage_PreservesHelpText_Long(t *testing.T) {
	root := &cobra.Command{Use: "hoist", Short: "Flags"}
	c := &cobra.Command{
		Use: "eval KEY", Short: `Ask for *one* flag`, Example: "  hoist eval a --env 'dev'",
		Long: ".hidden files count\n'quoted' \\n stays\n\n\ttab  -e", Run: func(*cobra.Command, []string) {}}
	c.Flags().StringP("env", "e", "dev", "environment `NAME`")
	c.Flags().Bool("old", false, "")
	require.NoError(t, c.Flags().MarkHidden("old"))
	root.AddCommand(c)

	require.Equal(t, `.TH "HOIST-EVAL" 1 "2026-01-02" "hoist v1" "hoist manual"
.SH NAME
hoist\-eval \- Ask for *one* flag
.SH SYNOPSIS
\fBhoist eval KEY [flags]\fP
.SH DESCRIPTION
.PP
\&.hidden files count
\(aqquoted\(aq \en stays
.PP
.nf
	tab  \-e
.fi
.SH OPTIONS
.TP
\fB\-e\fP, \fB\-\-env\fP \fINAME\fP
environment NAME (default dev)
.TP
\fB\-h\fP, \fB\-\-help\fP
show the help of this command
.SH EXAMPLES
.nf
  hoist eval a \-\-env \(aqdev\(aq
.fi
.SH SEE ALSO
\fBhoist\fP(1)
`, pages(root, "2026-01-02", "v1")["hoist-eval.1"])
}

func TestManPages_CoverEveryCommand_Long(t *testing.T) {
	all := pages(program.Commands(), "2026-01-02", "v1")
	for _, name := range []string{"hoist", "hoist-server", "hoist-rollout-start", "hoist-cluster-backup"} {
		require.Contains(t, all, name+".1")
	}
}
