package clustertest

// gap is a time in which the machines of a pair can work without knowing of each other's work. It begins with a fault
// that separates their copies, and ends for each machine when that learns of the other one. A cluster with a quorum has
// no gaps.
type gap struct {
	number int // grows when the cluster has settled
	// hasOpened says that the copies may have been separated since then, and isOpen that they still are.
	hasOpened, isOpen bool
	// hasUnprovedDeath says that a master has died without a notice since then.
	hasUnprovedDeath bool
	// hasContest says that two machines have worked on one order since then.
	hasContest bool
	// isDisturbed says that a fault has happened since then.
	isDisturbed bool
}

func (c *cluster) openGap() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gap.isDisturbed = true
	if c.quorum > 0 {
		return
	}

	c.gap.hasOpened = true
	c.gap.isOpen = true
	for _, m := range c.machines {
		m.isBlind = true
	}
}

// openGapUnlessSettled is for a fault that separates no copies, provided that the slaves are in sync.
func (c *cluster) openGapUnlessSettled() {
	var wasDisturbed bool
	c.locked(func() {
		wasDisturbed = c.gap.isDisturbed
		c.gap.isDisturbed = true
	})
	if wasDisturbed {
		c.openGap()
	}
}

// closeGap notes that the machines can reach each other again.
func (c *cluster) closeGap() { c.locked(func() { c.gap.isOpen = false }) }

// meet notes that a machine has learned of its peer. The caller holds the mutex.
func (c *cluster) meet(m *machine) { m.isBlind = m.isBlind && c.gap.isOpen }

// forgetGap judges the alarms of the last faults, and begins anew. The caller holds the mutex.
func (c *cluster) forgetGap() {
	c.judgeAlarms()
	c.gap = gap{number: c.gap.number + 1}
	for _, m := range c.machines {
		m.isBlind = false
	}
}

// subject is something on which two machines can work at once: an order, or an order key.
type subject struct {
	isContested bool
	// A machine has last worked on the subject blindly in the gap with this number.
	lastGap     int
	lastMachine *machine
}

// noteBlindWork notes that a machine has worked on a subject without knowing of its peer. The caller holds the mutex.
func (c *cluster) noteBlindWork(s *subject, m *machine) {
	if s.lastMachine != nil && s.lastMachine != m && s.lastGap == c.gap.number {
		s.isContested = true
		c.gap.hasContest = true
	}
	s.lastGap = c.gap.number
	s.lastMachine = m
}
