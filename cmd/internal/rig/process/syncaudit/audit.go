package syncaudit

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

// Report is the result of an audit.
type Report struct {
	// Acks is the number of markers whose data was synced before the response.
	Acks int
	// Writes and Syncs are the numbers of file writes and syncs in the directories.
	Writes, Syncs int
}

// Audit checks a trace and returns all violations, joined. Each marker must be unique text that
// appears in one piece in the request and on disk.
func Audit(trace io.Reader, dirs, markers []string) (Report, error) {
	calls, err := parse(trace)
	if err != nil {
		return Report{}, err
	}
	var rep Report
	var errs []error
	writes, syncs := map[string][]call{}, map[string][]call{}
	for _, c := range calls {
		dir := dirOf(c.target, dirs)
		switch {
		case dir == "" || !c.ok:
		case isWrite(c.name):
			writes[dir] = append(writes[dir], c)
			rep.Writes++
		case c.name == "fdatasync" || c.name == "fsync":
			syncs[c.target] = append(syncs[c.target], c)
			rep.Syncs++
		}
	}
	for _, m := range markers {
		ack, err := findResponse(calls, m)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if err := checkSynced(m, ack, dirs, writes, syncs); err != nil {
			errs = append(errs, err)
			continue
		}
		rep.Acks++
	}
	return rep, errors.Join(errs...)
}

// findResponse returns the line with the 200 response to the request that contains the marker.
func findResponse(calls []call, marker string) (int, error) {
	socket, asked := "", 0
	for _, c := range calls {
		if socket == "" {
			if isRead(c.name) && strings.Contains(c.text, marker) {
				socket, asked = c.target, c.leave
			}
			continue
		}
		if c.target != socket || c.enter < asked || !isWrite(c.name) && c.name != "sendto" {
			continue
		}
		if strings.Contains(c.text, `"HTTP/1.1 200`) {
			return c.enter, nil
		}
		if !strings.Contains(c.text, `"HTTP/1.1 100`) {
			return 0, fmt.Errorf("syncaudit: response to %s is %.60s", marker, c.text)
		}
	}
	return 0, fmt.Errorf("syncaudit: no response to %s in the trace", marker)
}

// checkSynced checks that a file in each directory was synced before the response, and after a
// write of the marker to that file had returned.
func checkSynced(marker string, ack int, dirs []string, writes, syncs map[string][]call) error {
	for _, dir := range dirs {
		found, good := false, false
		for _, w := range writes[dir] {
			if !strings.Contains(w.text, marker) {
				continue
			}
			found = true
			for _, s := range syncs[w.target] {
				if s.enter > w.leave && s.leave < ack {
					good = true
				}
			}
		}
		if !found {
			return fmt.Errorf("syncaudit: %s was acknowledged, but not written in %s", marker, dir)
		}
		if !good {
			return fmt.Errorf("syncaudit: %s was acknowledged (line %d) before a sync of its file in %s returned", marker, ack, dir)
		}
	}
	return nil
}

func dirOf(target string, dirs []string) string {
	for _, d := range dirs {
		if strings.HasPrefix(target, d+"/") {
			return d
		}
	}
	return ""
}

func isWrite(name string) bool {
	return name == "write" || name == "pwrite64" || name == "writev" || name == "pwritev" || name == "pwritev2"
}

func isRead(name string) bool {
	return name == "read" || name == "recvfrom" || name == "readv" || name == "recvmsg"
}
