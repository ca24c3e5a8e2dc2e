package datadir

import (
	"errors"
	"reflect"

	"catena/chain"
)

// This file has the rules for the recorded feature level. It keeps older releases away, and it survives the loss of the masters.

// FeatureLevel returns the highest feature level that the node has seen, or 0 if that is below chain.FeatureVersions.
func (r Record) FeatureLevel() uint32 {
	if r.Versions {
		return max(r.Feature, chain.FeatureVersions)
	}
	return 0
}

// raiseFeature records a feature level, and reports whether that is a change.
func (r *Record) raiseFeature(level uint32) bool {
	if level < chain.FeatureVersions || level <= r.FeatureLevel() {
		return false
	}
	r.Versions, r.Feature = true, level
	return true
}

// MarkFeature raises the feature level in all DIRs that can be written. The others get it with the next change of the record, or at
// the start that finds them. The error is nil if a majority of the voters has it.
func (s *Set) MarkFeature(level uint32) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.markFeature(level)
}

func (s *Set) markFeature(level uint32) error {
	next := s.Record()
	changed := next.raiseFeature(level)
	if !changed {
		return nil
	}
	return s.writeExcluding(next, s.hasFailed)
}

// MarkCoding records the settings of a map for Record.RetiredCoding. The error is like that of MarkFeature.
func (s *Set) MarkCoding(c chain.Coding) error {
	if len(c.Retired) == 0 {
		c = chain.Coding{}
	}
	if r := s.Record(); r.Shared || reflect.DeepEqual(r.Coding, c) {
		return nil
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	next := s.Record()
	next.Coding = c
	return s.writeExcluding(next, s.hasFailed)
}

// RetiredCoding returns the settings that keep an older backup from bringing back a retired code. A shared node has its map for that.
func (r Record) RetiredCoding() chain.Coding {
	if r.Shared {
		return chain.Coding{}
	}
	return r.Coding
}

// errExcluded is returned for a DIR that is no longer written.
var errExcluded = errors.New("identity: the directory has failed")

// MarkFeatureIn is like MarkFeature, but returns nil exactly if the DIR of a store has the mark durably. It needs no majority,
// because an older release refuses to start with any DIR that has the mark.
func (s *Set) MarkFeatureIn(id chain.StoreID, level uint32) error {
	if s.isMarked(id, level) {
		return nil
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	_ = s.markFeature(level) // only this DIR counts
	if s.isMarked(id, level) {
		return nil
	}
	s.mu.Lock()
	path, ok := s.live[id]
	s.mu.Unlock()
	if !ok {
		return errExcluded
	}
	return s.writeLive(Use{Path: path, Store: id}, File{Store: id, Record: s.Record()})
}

func (s *Set) isMarked(id chain.StoreID, level uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.onDisk[id].FeatureLevel() >= level
}

// noteWritten records that a DIR has an identity durably.
func (s *Set) noteWritten(f File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onDisk[f.Store] = f.Record
}

// keepFeature takes the highest feature level of any DIR, and reports whether that is a change. The newest record can lack it if only
// a minority had it, and a start without those DIRs has written later generations.
func (p *Plan) keepFeature(found []DirState) (changed bool) {
	var level uint32
	for _, u := range p.Use {
		level = max(level, found[indexOf(found, u.Path)].File.Record.FeatureLevel())
	}
	return p.Record.raiseFeature(level)
}
