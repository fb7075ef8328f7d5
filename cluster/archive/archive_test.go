package archive_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// chainedEvents returns n chained events, one minute apart, spread over ten flags, three actors and two tenants.
func chainedEvents(t testing.TB, n int) []model.Written {
	t.Helper()
	var out []model.Written
	for i := range n {
		record := fmt.Appendf(nil, `{"key":"flag-%d","n":%d}`, i%10, i)
		out = append(out, model.Written{Record: record, Audit: model.Audit{Index: uint64(10 + i), At: int64(i) * 60_000,
			Actor: model.Actor{Kind: model.ActorUser, ID: fmt.Sprintf("user-%d", i%3)}, RequestID: fmt.Sprintf("r%d",
				i), Correlation: fmt.Sprintf("c%d", i/2),
			Tenant: []string{"default", "default", "other"}[i%3], Environment: "dev", Verb: []string{"flag.put", "flag.enable"}[i%2],
			Target: fmt.Sprintf("flag/flag-%d", i%10), After: model.RecordHash(record)}})
	}
	return fsm.ChainAudit(out)
}

func openArchive(t testing.TB, dir string) *archive.Archive {
	t.Helper()
	a, err := archive.Open(dir)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, a.Close()) })
	return a
}

func archiveWithEvents(t testing.TB, n int) (*archive.Archive, []model.Written, string) {
	t.Helper()
	dir, all := t.TempDir(), chainedEvents(t, n)
	a := openArchive(t, dir)
	require.NoError(t, a.Append(all))
	return a, all, dir
}

// Each filter is compared with a linear scan, across sealed segments and the active one.
func TestFind_MatchesLinearScan_Long(t *testing.T) {
	a, all, dir := archiveWithEvents(t, 33_000)
	again := openArchive(t, dir)
	for name, want := range map[string]model.AuditFilter{
		"everything":         {Tenant: "default"},
		"flag":               {Tenant: "default", Target: "flag/flag-3"},
		"another tenant":     {Tenant: "nobody"},
		"every tenant":       {Tenant: model.EveryTenant},
		"user":               {Tenant: "default", User: "user-1"},
		"verb":               {Tenant: "other", Verb: "flag.enable"},
		"undertaking":        {Tenant: "default", Correlation: "c17000"},
		"pattern":            {Tenant: "default", KeyPattern: "flag-[3]"},
		"pattern with star":  {Tenant: "default", KeyPattern: "*-7"},
		"time":               {Tenant: "default", From: 16_000 * 60_000, Until: 17_000 * 60_000},
		"several together":   {Tenant: "default", KeyPattern: "flag-?", User: "user-0", Verb: "flag.put", From: 60_000},
		"older revisions":    {Tenant: "default", Target: "flag/flag-3", Below: all[20_003].Index},
		"first revision":     {Tenant: "default", Below: all[1].Index},
		"other environment":  {Tenant: "default", Environment: "production"},
		"unknown flag":       {Tenant: "default", Target: "flag/none"},
		"only a part of one": {Tenant: "default", Target: "flag/flag"},
	} {
		t.Run(name, func(t *testing.T) {
			var expected []uint64
			for i := len(all) - 1; i >= 0; i-- {
				if want.Matches(&all[i].Audit) {
					expected = append(expected, all[i].Seq)
				}
			}
			for _, from := range []*archive.Archive{a, again} {
				var got []uint64
				for before := uint64(0); ; {
					page, err := from.Find(want, before, 777)
					require.NoError(t, err)
					for _, w := range page {
						got = append(got, w.Seq)
						require.Equal(t, all[w.Seq-1], w)
					}
					if len(page) < 777 {
						break
					}
					before = page[len(page)-1].Seq
				}
				require.Equal(t, expected, got)
			}
		})
	}
}

func TestRows_ResumesAfterSequenceNumber(t *testing.T) {
	a, all, dir := archiveWithEvents(t, 20_000)
	require.NoError(t, a.Close())
	a = openArchive(t, dir)
	seq, hash := a.Head()
	require.Equal(t, uint64(20_000), seq)
	require.Equal(t, all[19_999].Hash, hash)
	for after := uint64(0); after < 20_000; {
		page, err := a.AuditEvents(after, 1000, 1<<20)
		require.NoError(t, err)
		require.Equal(t, all[after], page[0])
		after = page[len(page)-1].Seq
	}
	require.ErrorContains(t, a.Append(all[5:6]), "does not follow")
	report, err := archive.Verify(dir)
	require.NoError(t, err)
	require.Empty(t, report.Findings)
	require.Equal(t, uint64(20_000), report.Events)
}

// Append keeps the events that precede one that breaks the chain.
func TestAppend_KeepsEventsBeforeBrokenLink(t *testing.T) {
	for name, spoil := range map[string]func(*model.Written){
		"a row is missing":    func(w *model.Written) { w.Seq++ },
		"a row was altered":   func(w *model.Written) { w.Target = "flag/other" },
		"the first of a file": func(w *model.Written) { w.Verb = "flag.delete" },
	} {
		t.Run(name, func(t *testing.T) {
			count, at := 100, 30
			if name == "the first of a file" {
				count, at = 16_400, 16_384
			}
			dir, all := t.TempDir(), chainedEvents(t, count)
			spoiled := slices.Clone(all)
			spoil(&spoiled[at])
			a := openArchive(t, dir)
			require.Error(t, a.Append(spoiled))
			seq, hash := a.Head()
			require.Equal(t, all[at-1].Seq, seq)
			require.Equal(t, all[at-1].Hash, hash)
			require.NoError(t, a.Append(all[at:]), "the archive continues with the right event")
			report, err := a.Verify()
			require.NoError(t, err)
			require.Empty(t, report.Findings)
			require.Equal(t, len(all), int(report.Events))
		})
	}
}

func TestVerify_ReportsTamperedEvents(t *testing.T) {
	_, all, dir := archiveWithEvents(t, 16_390)
	path := filepath.Join(dir, fmt.Sprintf("%020d.rows", 1))
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	verify := func(content []byte) model.AuditFinding {
		t.Helper()
		require.NoError(t, os.WriteFile(path, content, 0o600))
		report, err := archive.Verify(dir)
		require.NoError(t, err)
		require.NotEmpty(t, report.Findings)
		return report.Findings[0]
	}
	at := bytes.Index(whole, []byte("r4711"))
	flipped := bytes.Clone(whole)
	flipped[at] ^= 1
	found := verify(flipped)
	require.Equal(t, uint64(4712), found.Seq)
	require.Equal(t, path, found.Where)

	begin, end := eventOffset(whole, 99), eventOffset(whole, 100)
	found = verify(append(bytes.Clone(whole[:begin]), whole[end:]...))
	require.Equal(t, uint64(100), found.Seq)

	forged := all[499]
	forged.Actor.ID = "somebody else"
	found = verify(append(append(bytes.Clone(whole[:eventOffset(whole, 499)]), archive.Frame(&forged)...),
		whole[eventOffset(whole, 500):]...))
	require.Equal(t, uint64(500), found.Seq, "a forged row with a right checksum")

	require.NoError(t, os.WriteFile(path, whole, 0o600))
	report, err := archive.Verify(dir)
	require.NoError(t, err)
	require.Empty(t, report.Findings)
}

// eventOffset returns the offset of an event in a segment file.
func eventOffset(file []byte, event int) int {
	at := 48
	for range event {
		at += 8 + int(file[at])<<24 | int(file[at+1])<<16 | int(file[at+2])<<8 + int(file[at+3])
	}
	return at
}

func TestArchive_CorruptEventErrorNamesFile(t *testing.T) {
	a, _, dir := archiveWithEvents(t, 16_400)
	path := filepath.Join(dir, fmt.Sprintf("%020d.rows", 1))
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	whole[bytes.Index(whole, []byte("r4711"))] ^= 1
	require.NoError(t, os.WriteFile(path, whole, 0o600))
	_, err = a.Find(model.AuditFilter{Tenant: "default", Correlation: "c2355"}, 0, 10)
	require.ErrorContains(t, err, "event 4712 in "+path)
	_, err = a.Find(model.AuditFilter{Tenant: "default", Correlation: "c1"}, 0, 10)
	require.NoError(t, err, "others are not concerned")
}

func TestOpen_TruncatesTornLastEvent(t *testing.T) {
	for cutAt := 1; cutAt < 200; cutAt += 7 {
		dir, all := t.TempDir(), chainedEvents(t, 20)
		a, err := archive.Open(dir)
		require.NoError(t, err)
		require.NoError(t, a.Append(all))
		require.NoError(t, a.Close())
		path := filepath.Join(dir, fmt.Sprintf("%020d.rows", 1))
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.NoError(t, os.Truncate(path, info.Size()-int64(cutAt)))
		a = openArchive(t, dir)
		require.Empty(t, a.Damaged)
		seq, _ := a.Head()
		require.Less(t, seq, uint64(20))
		require.NoError(t, a.Append(all[seq:]))
		report, err := archive.Verify(dir)
		require.NoError(t, err)
		require.Empty(t, report.Findings)
		require.Equal(t, uint64(20), report.Events)
	}
}

func TestOpen_QuarantinesCorruptLastSegment(t *testing.T) {
	dir, all := t.TempDir(), chainedEvents(t, 50)
	a, err := archive.Open(dir)
	require.NoError(t, err)
	require.NoError(t, a.Append(all))
	require.NoError(t, a.Close())
	path := filepath.Join(dir, fmt.Sprintf("%020d.rows", 1))
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	whole[bytes.Index(whole, []byte("r20"))] ^= 1
	require.NoError(t, os.WriteFile(path, whole, 0o600))
	a = openArchive(t, dir)
	require.Len(t, a.Damaged, 1)
	require.Contains(t, a.Damaged[0], "event 21 in "+path)
	require.NoError(t, a.Append(all), "they come again from elsewhere")
	require.FileExists(t, path+".damaged")
}

func TestSkip_GapIsReportedByVerify(t *testing.T) {
	dir, all := t.TempDir(), chainedEvents(t, 300)
	a := openArchive(t, dir)
	require.NoError(t, a.Append(all[:100]))
	require.NoError(t, a.Skip(200, all[199].Hash))
	require.NoError(t, a.Append(all[200:]))
	page, err := a.Find(model.AuditFilter{Tenant: "default"}, 0, 1000)
	require.NoError(t, err)
	require.Equal(t, 133, len(page))
	page, err = a.AuditEvents(95, 20, 1<<20)
	require.NoError(t, err)
	require.Equal(t, uint64(201), page[5].Seq)
	report, err := archive.Verify(dir)
	require.NoError(t, err)
	require.Len(t, report.Findings, 1)
	require.Equal(t, "events 101 to 200 are missing", report.Findings[0].Why)
}

func TestIndex_RebuiltWhenMissingOrCorrupt(t *testing.T) {
	a, all, dir := archiveWithEvents(t, 16_400)
	require.NoError(t, a.Close())
	index := filepath.Join(dir, fmt.Sprintf("%020d.index", 1))
	for _, damage := range []func() error{
		func() error { return os.Remove(index) },
		func() error { return os.Truncate(index, 40) },
		func() error { return os.WriteFile(index, []byte("something else"), 0o600) },
		func() error { // flip one bit in the offset of the fourth event
			data, err := os.ReadFile(index)
			data[124+4*3+2] ^= 1
			return errors.Join(err, os.WriteFile(index, data, 0o600))
		},
	} {
		require.NoError(t, damage())
		page, err := openArchive(t, dir).Find(model.AuditFilter{Tenant: "default", Correlation: "c1"}, 0, 10)
		require.NoError(t, err)
		require.Equal(t, all[3], page[0])
	}
}

// After a failed fsync the next one succeeds, although the data written in between may not be on disk.
func TestSync_RewritesDataAfterFailure(t *testing.T) {
	broken := errors.New("the disk is broken")
	for _, lost := range []bool{false, true} {
		for _, safe := range []int{0, 5, 16_380} { // the last case fails at a segment boundary
			t.Run(fmt.Sprintf("lost: %t, safe: %d", lost, safe), func(t *testing.T) {
				all := chainedEvents(t, safe+10)
				a := openArchive(t, t.TempDir())
				require.NoError(t, a.Append(all[:safe]))
				require.NoError(t, a.Sync())
				a.FailOnce(broken, lost)
				err := a.Append(all[safe:])
				if err == nil {
					err = a.Sync()
				}
				require.ErrorIs(t, err, broken)
				require.Equal(t, lost, a.Sync() != nil)
				head, _ := a.Head()
				if lost {
					require.LessOrEqual(t, head, uint64(safe), "what is not there is not counted")
				}
				require.NoError(t, a.Append(all[head:])) // as the archiver does
				require.NoError(t, a.Sync())
				report, err := a.Verify()
				require.NoError(t, err)
				require.Empty(t, report.Findings)
				require.EqualValues(t, len(all), report.Last)
				found, err := a.Find(model.AuditFilter{Tenant: model.EveryTenant}, 0, len(all)+1)
				require.NoError(t, err)
				require.Len(t, found, len(all), "each once")
			})
		}
	}
}
