package torture

import (
	"fmt"
	"path/filepath"
)

// Messages in the server's log.
const (
	storeRepaired  = `"store repaired`
	logEndsEarly   = `"store failed".*log ends at record`
	replicaDamaged = `"replica damaged"`
)

// reportPattern matches the log line that reports this fault, and no other of its round.
func (d *fault) reportPattern() string {
	const warning = `"(WARN|ERROR)".*`
	file := filepath.Base(d.file)
	switch {
	case d.isCut():
		return warning + `(` + file + `|(open|replay): damaged)`
	case d.isBody():
		return warning + fmt.Sprintf(`object(":| \\)"%03d`, d.object)
	case d.kind == regionHeader:
		return warning + `(` + file + `.*header|header.*` + file + `)`
	case d.kind == regionRecord:
		return warning + `(` + file + ` at \d+: (invalid batch|bad checksum)|(log is damaged|"part":"log").*` + file + `)`
	case fileClasses[d.kind] == "pebble":
		return warning + `(` + file + `|rebuilding them from the log|"part":"rows"|"op":"[a-z ]*rows")`
	case fileClasses[d.kind] == "raft":
		return warning + `(` + file + `|voter files are unusable|restored missing files of a master)`
	}
	return warning + `((/|"file":")` + file + `[":]|the ` + file + ` file)`
}

// checkReports counts the faults that the server has reported. Each other one must have an excuse, and does not count.
func (r *damageRun) checkReports() error {
	for _, d := range r.faults {
		if r.log.Matches(d.reportPattern()) {
			r.found.add(d, r.isDown)
			r.res.Rounds++ // the campaign's unit is a fault
			continue
		}
		why := r.excuse(d)
		if why == "" {
			return fmt.Errorf("torture: fault not reported: %s", d)
		}
		r.superseded[fmt.Sprintf("%s: %s", d.kind, why)]++
	}
	return nil
}

// excuse returns how the server may have discarded damaged bytes before it read them, or "". checkFiles proves that they are gone.
func (r *damageRun) excuse(d *fault) string {
	switch {
	case d.kind == regionPayload && r.log.Matches(replicaDamaged):
		return "replica replaced"
	case fileClasses[d.kind] == "segment" && !d.isCut() && r.log.Matches(storeRepaired):
		return "store refilled"
	case d.isCut():
		return ""
	case d.kind == regionPayload || d.kind == regionRecord || fileClasses[d.kind] == "pebble":
		return "compacted or replayed" // a start takes damage at the end of the manifest for a crash
	case d.kind == regionIdentity && d.faultKind == oldCopy:
		return "rewritten" // a crash can also leave the previous generation
	case !r.isDown && (d.kind == regionIdentity || d.kind == regionHeader || fileClasses[d.kind] == "raft"):
		return "rewritten"
	}
	return ""
}
