package segment

// The oldest record segments are freed, so the log may begin at any record. Header.Follows tells a freed segment from a
// lost one. Invariant: the oldest record segment has it only if an older one was lost.

// LacksBeginning reports whether the oldest record segments were lost instead of freed.
func (d *Dir) LacksBeginning() bool {
	log := d.ByKind(Record)
	d.mu.RLock()
	defer d.mu.RUnlock()
	return len(log) > 0 && log[0].follows
}

// AdvanceBeginning makes the second record segment the beginning of the log, durably. It must be called before the oldest
// one is freed. A log that lacks its beginning stays marked, because rows may refer to the lost records.
func (d *Dir) AdvanceBeginning() error {
	log := d.ByKind(Record)
	if len(log) < 2 || d.LacksBeginning() {
		return nil
	}
	g := log[1]
	h := Header{Kind: Record, Size: d.cfg.Size, Store: d.cfg.Store, Slot: g.Slot, Incarnation: g.Inc, Floor: g.floor}
	if err := d.putHeader(g.File, h.Encode()); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	g.follows = false
	return nil
}
