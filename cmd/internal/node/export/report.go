package export

import (
	"slices"
	"time"

	"catena/cmd/internal/node/export/folder"
	"catena/cmd/internal/node/export/stopped"
)

// Amount is a number of versions and their size.
type Amount struct {
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
}

func (a *Amount) add(size int64) { a.Objects, a.Bytes = a.Objects+1, a.Bytes+size }

// Report is the result of a run.
type Report struct {
	// IsComplete is set if all selected objects of which the directories know are in the folder, and no index is missing or outdated.
	IsComplete bool `json:"complete"`
	// Exported includes Resumed, which earlier runs have written.
	Exported Amount `json:"exported"`
	Resumed  Amount `json:"resumed"`
	Failed   Amount `json:"failed"`
	// Failures has the failed versions by their cause.
	Failures []Failures `json:"failures,omitempty"`
	// Renamed counts the exported versions whose path differs from their key.
	Renamed int64 `json:"renamed"`
	// Kept counts the selected objects that only earlier runs have found. Replaced counts their files that are no longer the latest.
	Kept     int64 `json:"kept"`
	Replaced int64 `json:"replaced"`
	// Newest is the latest modification time of a version.
	Newest time.Time `json:"newest,omitzero"`
	// Unnamed has the ids of the buckets whose names are unknown.
	Unnamed  []string          `json:"unnamed_buckets,omitempty"`
	Gaps     []stopped.Gap     `json:"gaps,omitempty"`
	Problems []stopped.Problem `json:"problems,omitempty"`
}

// Failures counts the versions that have failed for one cause, and names the first.
type Failures struct {
	Cause  string `json:"cause"`
	Count  int64  `json:"count"`
	Bucket string `json:"bucket"`
	Key    string `json:"key"`
	Error  string `json:"error"`
}

// count adds an entry of the manifest to the tally.
func (r *run) count(e *folder.Entry) {
	t := &r.tally
	switch {
	case e.IsMoved && e.IsEarlier && !e.IsLatest:
		t.Replaced++
	case e.IsEarlier:
		if e.IsLatest && e.Status == folder.Exported && r.isSelected(e) {
			t.Kept++
		}
	case e.Status == folder.Failed:
		t.addFailure(e)
	case e.Status == folder.Exported:
		t.addExported(e)
	}
}

func (t *Report) addExported(e *folder.Entry) {
	t.Exported.add(e.Size)
	if e.IsResumed {
		t.Resumed.add(e.Size)
	}
	if e.IsRenamed {
		t.Renamed++
	}
	if e.Modified.After(t.Newest) {
		t.Newest = e.Modified
	}
}

func (t *Report) addFailure(e *folder.Entry) {
	t.Failed.add(e.Size)
	if i := slices.IndexFunc(t.Failures, func(f Failures) bool { return f.Cause == e.Cause }); i >= 0 {
		f := &t.Failures[i]
		f.Count++
		if e.Bucket == f.Bucket && e.Key < f.Key {
			f.Key, f.Error = e.Key, e.Error
		}
		return
	}
	t.Failures = append(t.Failures, Failures{Cause: e.Cause, Count: 1, Bucket: e.Bucket, Key: e.Key, Error: e.Error})
}

// lines returns the last lines of the manifest.
func (t Report) lines() (lines []any) {
	for _, g := range t.Gaps {
		lines = append(lines, struct {
			Type string `json:"type"`
			stopped.Gap
		}{"gap", g})
	}
	t.Gaps = nil
	return append(lines, struct {
		Type string `json:"type"`
		Report
	}{"summary", t})
}
