package model

import (
	"context"
	"slices"
	"strings"

	"catena/s3api/objects"
)

// recordPage is the size of a page of records.
const recordPage = 1000

// findRecord returns the position that a record has or would have.
func (m *Model) findRecord(name string) (int, bool) {
	return slices.BinarySearchFunc(m.records, name, func(r objects.Record, name string) int { return strings.Compare(r.Name, name) })
}

// ScanRecords implements objects.Records.
func (m *Model) ScanRecords(_ context.Context, prefix, after string) (page []objects.Record, more bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, _ := m.findRecord(max(prefix, after+"\x00")); i < len(m.records) && strings.HasPrefix(m.records[i].Name, prefix); i++ {
		if len(page) == recordPage {
			return page, true, nil
		}
		page = append(page, m.records[i])
	}
	return page, false, nil
}

// CommitRecords implements objects.Records.
func (m *Model) CommitRecords(_ context.Context, expect objects.Record, changes []objects.Record) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	var current []byte
	if i, found := m.findRecord(expect.Name); found {
		current = m.records[i].Value
	}
	if !slices.Equal(current, expect.Value) {
		return fail(objects.KindConflict, "", expect.Name, "the record has changed")
	}
	for _, c := range changes {
		i, found := m.findRecord(c.Name)
		if found {
			m.records = slices.Delete(m.records, i, i+1)
		}
		if len(c.Value) > 0 {
			m.records = slices.Insert(m.records, i, objects.Record{Name: c.Name, Value: slices.Clone(c.Value)})
		}
	}
	return nil
}

// CommitRecordsInReserve implements objects.Records.
func (m *Model) CommitRecordsInReserve(ctx context.Context, expect objects.Record, changes []objects.Record) error {
	return m.CommitRecords(ctx, expect, changes)
}
