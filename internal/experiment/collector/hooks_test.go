package collector

// SkipAssignmentCheck lets counting tests choose their users' variants.
func (c *Collector) SkipAssignmentCheck(skip bool) { c.skipAssignmentCheck = skip }
