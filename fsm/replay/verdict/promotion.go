package verdict

// Promotion is the leader's merge of a promotion with the target's own edits. Its JSON is part of the log, since state version 13.
type Promotion struct {
	// Inputs is the hash of the promotion's diff without a merge. The entry fails with ErrOutdated if that has changed.
	Inputs   string    `json:"inputs"`
	Items    []Item    `json:"items,omitempty"` // the differing items that are not simply copied
	Findings []Finding `json:"findings,omitempty"`

	Packed *PackedItems `json:"packed,omitzero"` // replaces Items if they exceed a log entry; since state version 14
	Cuts   []Cut        `json:"cuts,omitempty"`  // since state version 15
}

// Cut names the schedules of a flag that a promotion cuts or ends, as the fields of fsm.PutFlag do. Promotions store it.
type Cut struct {
	Flag string `json:"flag"`
	Cuts string `json:"cuts,omitempty"`
	Ends string `json:"ends,omitempty"`
}

// PackedItems is a list of items in a form that takes a few bytes for each.
type PackedItems struct {
	Data []byte `json:"data"` // the JSON of a list of PackedItem, compressed with zstd
	Hash string `json:"hash"` // of the JSON of the unpacked list; the entry fails with ErrOutdated if it unpacks to something else
}

// PackedItem is an Item that refers to the promotion's diff.
type PackedItem struct {
	Step    int       `json:"step"` // its position in the diff, minus that of the previous item
	Outcome Outcome   `json:"outcome"`
	Pieces  []Piece   `json:"pieces,omitempty"` // of the definition
	Keys    *KeyEdits `json:"keys,omitzero"`
}

// Piece is a part of a merged definition: some tokens of a stored definition, or else a text. A token ends after a comma.
type Piece struct {
	Side Side   `json:"s,omitzero"`
	From int    `json:"f,omitzero"`
	To   int    `json:"t,omitzero"` // exclusive
	Text string `json:"x,omitempty"`
}

// Side is one of the two environments of a promotion.
type Side int

const (
	Source Side = 1
	Target Side = 2
)

// Outcome is the reason why a promotion does not copy an item.
type Outcome string

const (
	Combined Outcome = "combined" // the target gets the source's changes, and keeps its own
	Kept     Outcome = "kept"     // the target already has all that the source has changed
	Withheld Outcome = "withheld" // the source's changes stay out, except for a disable
)

// Item is a flag or segment that a promotion does not copy. Promotions store it.
type Item struct {
	Node    string  `json:"node"` // such as "flag/checkout"
	Outcome Outcome `json:"outcome"`
	// Definition is the canonical JSON that the promotion writes, or empty if it omits the item. That of a segment lacks the keys and their
	// dates, because they can exceed the size of a log entry.
	Definition string    `json:"definition,omitempty"`
	Keys       *KeyEdits `json:"keys,omitzero"` // set for a segment with a Definition
}

// KeyEdits is what a promotion changes in the keys of the target's segment.
type KeyEdits struct {
	Include ListEdit          `json:"include,omitzero"`
	Exclude ListEdit          `json:"exclude,omitzero"`
	Until   map[string]string `json:"until,omitempty"` // an empty date removes the stored one
}

// ListEdit is an edit of a list of keys.
type ListEdit struct {
	Remove []string `json:"remove,omitempty"`
	Append []string `json:"append,omitempty"`
}

// Finding explains an Item, or the merge as a whole, to the readers of the validation. It has the fields of fsm.Finding.
type Finding struct {
	Severity string `json:"severity"`
	Code     string `json:"code"`
	Kind     string `json:"kind,omitempty"`
	Key      string `json:"key,omitempty"`
	Message  string `json:"message"`
}
