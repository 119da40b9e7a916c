package mirror

import "github.com/interlok-ha/interlok-ha/internal/message/record"

// Deposed implements [ledger.DeposedStore] with the diverged entries of a message.
func (s *ledgerStore) Deposed(key string) (all []record.Record, ok bool) {
	current, ok := s.mirror.named.Message(key)
	if !ok {
		return nil, false
	}

	for _, e := range s.mirror.named.OrphansOf(current.Key) {
		r := recordOf(key, &e)
		if !r.Kind.IsMessage() {
			return nil, false
		}
		all = append(all, r)
	}
	return all, true
}
