package fsm_test

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

// The types of snapshot records, which are stored and never change.
const (
	headerRecord      = 1
	tenantRecord      = 2
	environmentRecord = 3
	flagRecord        = 4
	segmentRecord     = 5
	killRecord        = 6
	stageRecord       = 11
)

type savedRecord struct {
	kind byte
	body []byte
}

const snapshotPreamble = "HOISTFSM\x01"

func splitSnapshot(saved []byte) (records []savedRecord) {
	for rest := saved[len(snapshotPreamble) : len(saved)-4]; len(rest) > 0; {
		size, n := binary.Uvarint(rest[1:])
		records = append(records, savedRecord{rest[0], rest[1+n:][:size:size]})
		rest = rest[1+n+int(size):]
	}
	return records
}

// loadRecords loads a snapshot that has the records and a valid checksum.
func loadRecords(records ...savedRecord) error {
	saved := []byte(snapshotPreamble)
	for _, r := range records {
		saved = append(binary.AppendUvarint(append(saved, r.kind), uint64(len(r.body))), r.body...)
	}
	saved, err := io.ReadAll(withChecksum(append(saved, 0, 0, 0, 0, 0, 0))) // the end record and space for the checksum
	return errors.Join(err, loadAndVerify(fsm.NewStore(), saved))
}

func TestLoad_RejectsMalformedRecords(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, segmentJSON("s")))
	n.mustApply(putSegmentCommand(t, segmentJSON("a")))
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	records := splitSnapshot(n.saveSnapshot())
	require.NoError(t, loadRecords(records[:len(records)-1]...))
	nth := func(kind byte, i int) savedRecord {
		return slices.DeleteFunc(slices.Clone(records), func(r savedRecord) bool { return r.kind != kind })[i]
	}
	header, tenant, env, kill := nth(headerRecord, 0), nth(tenantRecord, 0), nth(environmentRecord, 0), nth(killRecord, 0)
	flagA, flagB, segmentA, segmentS := nth(flagRecord, 0), nth(flagRecord, 1), nth(segmentRecord, 0), nth(segmentRecord, 1)
	inDev := func(more ...savedRecord) []savedRecord { return append([]savedRecord{header, tenant, env}, more...) }
	cut := func(r savedRecord, bytes int) savedRecord { return savedRecord{r.kind, r.body[:len(r.body)-bytes]} }
	staged := func(part []byte) savedRecord {
		return savedRecord{stageRecord, append(binary.AppendUvarint([]byte{0}, uint64(len(part))), part...)}
	}
	withVersions := func(count uint64) savedRecord {
		return savedRecord{flagRecord, binary.AppendUvarint([]byte{1, 'a', 1, 1}, count)}
	}
	hashField := 1 + len(n.store.State().FullHash())
	for name, c := range map[string]struct {
		records []savedRecord
		want    string
	}{
		"no header":                {[]savedRecord{tenant}, "the header is not the first record"},
		"second header":            {[]savedRecord{header, header}, "the header is not the first record"},
		"header without a hash":    {[]savedRecord{{headerRecord, append(slices.Clone(cut(header, hashField).body), 0)}}, "no hash"},
		"missing field":            {[]savedRecord{header, cut(tenant, 1)}, "unexpected fields"},
		"further field":            {[]savedRecord{header, {tenantRecord, append(tenant.body, 0)}}, "unexpected fields"},
		"unknown type":             {[]savedRecord{header, {kind: 250}}, "start a newer release"},
		"repeated tenant":          {[]savedRecord{header, tenant, tenant}, "out of order"},
		"no tenant":                {[]savedRecord{header, env}, "outside a tenant"},
		"no environment":           {[]savedRecord{header, tenant, flagA}, "outside an environment"},
		"no versions":              {inDev(withVersions(0)), `flag "a" has no version`},
		"too many versions":        {inDev(withVersions(1 << 62)), `flag "a" has no version`},
		"truncated version":        {inDev(cut(flagA, 10)), `flag "a" has no version`},
		"kill without a flag":      {inDev(kill), "not stored right after that flag"},
		"kill after a segment":     {inDev(flagA, segmentS, kill), "not stored right after that flag"},
		"segment of the same key":  {inDev(flagB, segmentA, kill), "not stored right after that flag"},
		"undecodable part":         {inDev(staged([]byte{9})), "invalid staged part"},
		"part that is not a stage": {inDev(staged(n.encode(fsm.Kill{Scope: dev, Key: "a"}))), "expected a stage"},
		"part without environment": {
			inDev(staged(n.encode(fsm.Stage{Scope: staging, Change: "c"}))), "default/staging, which does not exist",
		},
		"part with a bad fragment": {
			inDev(staged(n.encode(fsm.Stage{Scope: dev, Change: "c", Fragment: []byte{9}, Last: true}))), "do not decode",
		},
	} {
		assert.ErrorContains(t, loadRecords(c.records...), c.want, name)
	}
	assert.ErrorContains(t, fsm.NewStore().Load(strings.NewReader("a file of another kind")), "not a state snapshot")
}

func TestLoad_DerivesRevisionsOfDefinitions(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	owned := n.mustApply(putFlagCommand(t, ownedBy("search", flagServingOn("a", "")))).Revision
	deleted := n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "b"}).Revision
	require.Equal(t, owned, n.devEnv().Snapshot().Parts().OwnerRevisions["a"])
	n.reloadFromSnapshot()
	require.Equal(t, owned, n.devEnv().Snapshot().Parts().OwnerRevisions["a"])
	require.Equal(t, deleted, n.devEnv().DeclaredRevision())
}

func TestSave_ReportsErrorOfWriter(t *testing.T) {
	reader, writer := io.Pipe()
	require.NoError(t, reader.Close())
	require.ErrorIs(t, newNode(t).store.State().Save(writer), io.ErrClosedPipe)
}

func TestSave_ReportsErrorOfWriterBeforeTheLastRecord(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: segmentOfKilobytes("large", 1100)})
	reader, writer := io.Pipe()
	require.NoError(t, reader.Close())
	require.ErrorIs(t, n.store.State().Save(writer), io.ErrClosedPipe)
}
