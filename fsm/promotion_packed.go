package fsm

import (
	"bytes"
	"sync"

	"github.com/go-json-experiment/json"
	"github.com/klauspost/compress/zstd"

	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file unpacks a merge that is too large for a log entry. leader_promotion_pack.go packs it. Every server has the source's and the
// target's version of each item, and a merged definition consists almost entirely of pieces of those two.

// maxUnpackedMergeBytes limits the JSON in verdict.PackedItems.Data.
const maxUnpackedMergeBytes = 16 << 20

// It is created on first use, like decompressor.
var mergeDecompressor = sync.OnceValue(func() *zstd.Decoder {
	return mustDecode(zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxUnpackedMergeBytes), zstd.WithDecoderConcurrency(1)))
})

// unpackItems returns the items of a packed merge of the plan, which must be a copy. It fails if the plan's definitions are not those that
// the leader has packed them with.
func (p *promotionPlan) unpackItems(packed *verdict.PackedItems) (items []verdict.Item, err error) {
	data, err := mergeDecompressor().DecodeAll(packed.Data, nil)
	if err != nil {
		return nil, err
	}
	var list []verdict.PackedItem
	if err := json.Unmarshal(data, &list, json.RejectUnknownMembers(true)); err != nil {
		return nil, err
	}
	at := 0
	for _, it := range list {
		if at += it.Step; at < 0 || at >= len(p.steps) {
			return nil, verdict.ErrOutdated
		}
		s := &p.steps[at]
		definition, err := joinPieces(it.Pieces, s.tokens())
		if err != nil {
			return nil, err
		}
		items = append(items, verdict.Item{Node: nodeName(s.kind, s.key), Outcome: it.Outcome, Definition: definition, Keys: it.Keys})
	}
	if digestOf(mustEncode(items)).Hex() != packed.Hash {
		return nil, verdict.ErrOutdated
	}
	return items, nil
}

func joinPieces(pieces []verdict.Piece, tokens map[verdict.Side][][]byte) (string, error) {
	var definition []byte
	for _, piece := range pieces {
		side := tokens[piece.Side]
		if piece.From < 0 || piece.From > piece.To || piece.To > len(side) {
			return "", verdict.ErrOutdated
		}
		definition = append(append(definition, bytes.Join(side[piece.From:piece.To], nil)...), piece.Text...)
	}
	return string(definition), nil
}

// tokens returns the tokens of the definitions that a step has.
func (s *promotionStep) tokens() map[verdict.Side][][]byte {
	tokens := map[verdict.Side][][]byte{}
	if s.source != nil {
		tokens[verdict.Source] = splitTokens(s.source.fullVersion().Record)
	}
	if s.target != nil {
		tokens[verdict.Target] = splitTokens(s.target.fullVersion().Record)
	}
	return tokens
}

// splitTokens cuts a record after each comma.
func splitTokens(record []byte) [][]byte { return bytes.SplitAfter(record, []byte(",")) }
