package minioenv

import (
	"fmt"

	"catena/cmd/internal/minio/notifyconf"
	"catena/cmd/internal/node/config"
)

// applyEventTargets translates MINIO_NOTIFY_*.
func (t *translation) applyEventTargets() {
	var targets []config.EventTarget
	for _, d := range notifyconf.FromVariables(t.unused) {
		for _, name := range d.Variables {
			t.unused.take(name)
		}
		isOn, err := d.IsEnabled()
		if err == nil && !isOn {
			continue
		}
		if err != nil {
			t.refuseTarget(d, err)
			continue
		}
		parsed, err := d.Target()
		if err != nil {
			t.refuseTarget(d, err)
			continue
		}
		targets = append(targets, config.EventTarget{Name: parsed.Name, Kind: string(parsed.Kind), Options: parsed.Options})
		for _, key := range []string{"queue_dir", "queue_limit"} {
			if name := d.Variables[key]; name != "" {
				t.warn("%s has no effect: events wait on the data disks, with the writes that caused them", name)
			}
		}
	}
	if len(targets) > 0 {
		t.values = append(t.values, config.Adapted{Apply: func(c *config.Config) { c.EventTargets = targets }})
	}
}

// refuseTarget stops only a start that creates a cluster. Earlier releases ignored these variables, and an update must not keep a
// store from serving.
func (t *translation) refuseTarget(d notifyconf.Declared, reason error) {
	name := d.Variables[notifyconf.EnableKey]
	mayHaveCluster := !t.stored.IsZero() || len(t.own.Dirs) == 0 || len(t.own.Join)+len(t.own.Peers) > 0 || t.hasURLs()
	if mayHaveCluster {
		t.warn("%s has no effect, so its target gets no events: %v", name, reason)
		return
	}
	t.errs = append(t.errs, fmt.Errorf("%s: %w; to start without this target, remove the variable", name, reason))
}
