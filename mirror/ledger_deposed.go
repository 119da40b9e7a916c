package mirror

import "github.com/interlok-ha/interlok-ha/internal/message/ledger"

var _ ledger.DeposedStore = (*ledgerStore)(nil)

// Deposed implements [ledger.DeposedStore] with the diverged entries of a message.
func (s *ledgerStore) Deposed(key string) (all []ledger.Record, ok bool) {
	current, ok := s.mirror.named.Message(key)
	if !ok {
		return nil, false
	}

	for _, e := range s.mirror.named.OrphansOf(current.Key) {
		r, ok := recordOf(&e)
		if !ok {
			return nil, false
		}
		all = append(all, r)
	}
	return all, true
}
