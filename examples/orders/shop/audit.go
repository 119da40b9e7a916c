package shop

// Ledger summarises a sink's log of writes. It is computed from the log alone, so it can reveal a
// faulty sink.
type Ledger struct {
	// Charged and Shipped count the accepted writes by the id of their order, whatever their keys.
	Charged, Shipped map[string]int
	// Old lists the writes that passed the token check although a greater token came before.
	Old []Entry
}

// Audit counts how often each order was charged and shipped, and finds the writes that passed with an outdated
// fencing token.
func Audit(books []Entry) Ledger {
	l := Ledger{Charged: map[string]int{}, Shipped: map[string]int{}}
	highest := ""
	for _, e := range books {
		if e.Verdict == Stale {
			continue
		}

		if e.Token < highest {
			l.Old = append(l.Old, e)
		}
		highest = max(highest, e.Token)

		if e.Verdict != Taken {
			continue
		}
		switch e.Effect {
		case Charge:
			l.Charged[e.ID]++
		case Ship:
			l.Shipped[e.ID]++
		}
	}
	return l
}
