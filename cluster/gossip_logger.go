package cluster

import (
	"context"
	"log/slog"
	"strings"
)

// gossipLog parses the level prefix of memberlist's log lines and drops those below WARN.
type gossipLog struct{ slog.Handler }

// routineGossipMessages are the prefixes of memberlist's messages about servers that are down, slow or have returned.
var routineGossipMessages = []string{
	"Failed to send ", "Failed fallback TCP ping", "Failed to forward ack", "Push/Pull with ", "Refuting ",
	`discarding stream with unacceptable label ""`, // a peer has closed the connection before it sent anything
}

// Handle implements slog.Handler.
func (l gossipLog) Handle(ctx context.Context, r slog.Record) error {
	at, text := slog.LevelDebug, r.Message
	if strings.HasPrefix(text, "[") {
		name, rest, _ := strings.Cut(text[1:], "] ")
		text = rest
		switch name {
		case "ERR", "ERROR":
			at = slog.LevelError
		case "WARN":
			at = slog.LevelWarn
		}
	}
	if at < slog.LevelWarn {
		return nil
	}
	text = strings.TrimPrefix(text, "memberlist: ")
	if advice := keyAdvice(text); advice != "" {
		text += "; " + advice
	} else if hasAnyPrefix(text, routineGossipMessages) {
		at = slog.LevelDebug
	}
	if !l.Enabled(ctx, at) {
		return nil
	}
	line := slog.NewRecord(r.Time, at, "gossip: "+text, 0)
	return l.Handler.Handle(ctx, line)
}

// keyAdvice returns a remedy if a memberlist message indicates a gossip key mismatch, and "" otherwise. memberlist logs only text.
func keyAdvice(text string) string {
	for _, found := range []string{"encryption is not configured", "remote state is not encrypted", "no installed keys could decrypt"} {
		if strings.Contains(strings.ToLower(text), found) {
			return "the two servers do not have the same gossip key: " +
				"set gossip_key_file on both, or insecure to join a cluster that has no key"
		}
	}
	return ""
}
