package webhook

import (
	"encoding/json"
	"fmt"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/notify"
)

// newDigestMessage formats the weekly digest of one owner's stale flags.
func newDigestMessage(n *fsm.Notification) (chatMessage, error) {
	var data struct {
		notify.Digest
		URL string
	}
	if err := json.Unmarshal(n.Data, &data); err != nil {
		return chatMessage{}, fmt.Errorf("notification %s: %w", n.ID, err)
	}
	owner := " without an owner"
	if data.Owner != "" {
		owner = " of " + data.Owner
	}
	message := chatMessage{title: singleLine(withScope(english.Plural(data.Count, "stale flag", "")+owner, n)), link: data.URL}
	for _, flag := range data.Flags {
		message.lines = append(message.lines, singleLine(fmt.Sprintf("• %s (%s): %s", flag.Key, flag.Verdict, flag.Why)))
	}
	if rest := data.Count - len(data.Flags); rest > 0 {
		message.lines = append(message.lines, fmt.Sprintf("• and %d more", rest))
	}
	message.lines = append(message.lines, "To find them in the code: hoist flag refs -e "+n.Environment)
	return message, nil
}
