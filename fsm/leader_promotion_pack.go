package fsm

import (
	"bytes"
	"slices"

	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file packs the merge of a promotion for promotion_packed.go. Apply must never reach it.

// packItems returns the items of a merge of the plan, which must be a copy, or nil if no server would unpack so much.
func (p *promotionPlan) packItems(items []verdict.Item) *verdict.PackedItems {
	list, previous := make([]verdict.PackedItem, len(items)), 0
	for i, it := range items {
		kind, key := splitNode(it.Node)
		at, _ := slices.BinarySearchFunc(p.steps, promotionStep{kind: kind, key: key}, promotionStep.compare)
		list[i], previous = verdict.PackedItem{Step: at - previous, Outcome: it.Outcome, Keys: it.Keys}, at
		if it.Definition != "" {
			list[i].Pieces = piecesOf(splitTokens([]byte(it.Definition)), p.steps[at].tokens())
		}
	}
	data := mustEncode(list)
	if len(data) > maxUnpackedMergeBytes {
		return nil
	}
	return &verdict.PackedItems{Data: compressor().EncodeAll(data, nil), Hash: digestOf(mustEncode(items)).Hex()}
}

// piecesOf expresses a definition as runs of the tokens of two others, and as text where neither has the next token.
func piecesOf(definition [][]byte, tokens map[verdict.Side][][]byte) (pieces []verdict.Piece) {
	for len(definition) > 0 {
		piece := longestRun(definition, tokens)
		length := piece.To - piece.From
		if length == 0 {
			piece.Text, length = string(definition[0]), 1
		}
		pieces, definition = append(pieces, piece), definition[length:]
	}
	return pieces
}

// longestRun returns the longest run of tokens with which a definition begins. It is empty if there is none.
func longestRun(definition [][]byte, tokens map[verdict.Side][][]byte) (longest verdict.Piece) {
	for _, side := range []verdict.Side{verdict.Source, verdict.Target} {
		candidates := tokens[side]
		for from := 0; from < len(candidates); from++ {
			to := from
			for to < len(candidates) && to-from < len(definition) && bytes.Equal(candidates[to], definition[to-from]) {
				to++
			}
			if to-from > longest.To-longest.From {
				longest = verdict.Piece{Side: side, From: from, To: to}
			}
		}
	}
	return longest
}
