package fsm

import "slices"

// evictIdleInVersion2 is evictIdle before state version 3. It returns false if the table is full and no receiver is idle.
func (o *outbox) evictIdleInVersion2(hash *hashSum) bool {
	if len(o.receivers) < maxReceivers {
		return true
	}
	at := slices.IndexFunc(o.receivers, func(r *Receiver) bool { return len(r.queue) == 0 })
	if at < 0 {
		return false
	}
	hash.remove(receiverLeaf(o.receivers[at]))
	o.receivers = slices.Delete(slices.Clone(o.receivers), at, at+1)
	return true
}
