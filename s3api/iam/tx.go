package iam

import (
	"strings"

	"catena/s3api/objects"
)

// Tx is a transaction. Its snapshot includes its own changes. It may change up to 900 entities of
// 400 KiB in total.
type Tx struct {
	*Snapshot
	changes []change
}

// Put creates or replaces an entity. It enforces unique names and the account's quotas.
func (tx *Tx) Put(e *Entity) error {
	if e.placeholder {
		return Errorf(UnmodifiableEntity, "The record of %s %s is damaged. It can only be deleted.", e.Kind, e.Name)
	}
	if other := tx.ByName(e.Kind, e.Account, e.Name); other != nil && other.ID != e.ID {
		return Errorf(EntityAlreadyExists, "The %s with name %s already exists.", e.Kind, e.Name)
	}
	if old := tx.ByID(e.ID); old != nil && !strings.EqualFold(old.Name, e.Name) {
		if err := tx.checkNoDuplicate(old); err != nil {
			return err
		}
	}
	value, err := e.encode()
	if err != nil {
		return err
	}
	if err := tx.checkQuotas(decodeEntity(objects.Record{Name: e.recordName(), Value: value})); err != nil {
		return err
	}
	tx.write(e.recordName(), value)
	return nil
}

// putUnchecked is like Put, but checks neither names nor quotas.
func (tx *Tx) putUnchecked(e *Entity) error {
	value, err := e.encode()
	if err == nil {
		tx.write(e.recordName(), value)
	}
	return err
}

// accountBytes returns the total size of an account's records.
func (s *Snapshot) accountBytes(account string) int { return s.get("bytes/" + account).count }

// Delete deletes an entity. It fails with DeleteConflict if another entity refers to it or has the same name.
func (tx *Tx) Delete(e *Entity) error {
	for _, referrer := range tx.Referrers(e.ID, e.Account, "") {
		return Errorf(DeleteConflict, "Cannot delete %s %s, because a %s still uses it.", e.Kind, e.Name, referrer.Kind)
	}
	if err := tx.checkNoDuplicate(e); err != nil {
		return err
	}
	tx.write(e.recordName(), nil)
	return nil
}

func (tx *Tx) write(name string, value []byte) {
	if last := len(tx.changes) - 1; last >= 0 && tx.changes[last].Name == name {
		tx.changes = tx.changes[:last] // the log entry would otherwise have a copy of the entity for each step
	}
	tx.changes = append(tx.changes, change{Name: name, Value: value})
	tx.apply(objects.Record{Name: name, Value: value})
}

// checkSize returns an error if the changes do not fit into one commit. A single one always does.
func (tx *Tx) checkSize() error {
	if n := len(tx.changes); n > maxChanges || n > 1 && tx.size() > maxChangeBytes {
		return Errorf(LimitExceeded, "The request changes too much at once. Divide it.")
	}
	return nil
}

const maxChanges, maxChangeBytes = 900, 400 << 10

func (tx *Tx) size() (size int) {
	for _, c := range tx.changes {
		size += len(c.Value)
	}
	return size
}

// hasRoomForRecord reports whether one more person fits into the transaction. Their record can exceed its quota.
func (tx *Tx) hasRoomForRecord() bool {
	return len(tx.changes) < maxChanges && tx.size()+maxRecordBytes+maxPersonBytes*3/2 < maxChangeBytes
}

// records returns the last change of each record.
func (tx *Tx) records() []objects.Record {
	last := map[string]int{}
	for i, c := range tx.changes {
		last[c.Name] = i
	}
	var records []objects.Record
	for i, c := range tx.changes {
		if last[c.Name] == i {
			records = append(records, objects.Record{Name: c.Name, Value: c.Value})
		}
	}
	return records
}
