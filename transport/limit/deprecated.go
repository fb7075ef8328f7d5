package limit

import "time"

// Deprecated: use Lifetime.
func (s *Streams) Life() time.Duration { return s.Lifetime() }
