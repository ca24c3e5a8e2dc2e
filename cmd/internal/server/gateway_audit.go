package server

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/prometheus/client_golang/prometheus"

	"catena/s3api/audit"
)

// openAuditLog sets g.hooks, and g.audit if the settings ask for a file or a webhook.
func (g *gateway) openAuditLog() error {
	w, err := openAuditFile(g.srv.Config.AuditLog)
	if err != nil {
		return fmt.Errorf("audit-log: %w", err)
	}
	g.hooks, err = g.newAuditHooks()
	if err != nil {
		return err
	}
	switch {
	case len(g.hooks.hooks) > 0:
		g.audit = audit.NewForwardingLog(w, g.srv.Log, g.hooks.add)
	case w != nil:
		g.audit = audit.NewLog(w, g.srv.Log)
	}
	return errors.Join(g.addAuditMetrics(), g.hooks.addMetrics(g.srv.Metrics))
}

// openAuditFile returns nil for an empty path.
func openAuditFile(path string) (io.Writer, error) {
	switch path {
	case "":
		return nil, nil
	case "-":
		return os.Stdout, audit.Probe(os.Stdout)
	}
	return appendFile(path), audit.Probe(appendFile(path))
}

func (g *gateway) addAuditMetrics() error {
	lost := prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "catena_s3_audit_lost_entries_total", Help: "Entries that are missing from the audit log because writing it failed or hung.",
	}, func() float64 { return float64(g.audit.Lost()) })
	failing := flagGauge("catena_s3_audit_failing", "1 if the last write to the audit log has failed, or the current one hangs.",
		func() bool { return g.audit.Err() != nil })
	return errors.Join(g.srv.Metrics.Register(lost), g.srv.Metrics.Register(failing))
}

// appendFile is the path of a file that is opened for each write. So it can be rotated by renaming it.
type appendFile string

// Write implements io.Writer.
func (path appendFile) Write(p []byte) (int, error) {
	f, err := os.OpenFile(string(path), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return 0, err
	}
	n, err := f.Write(p)
	return n, errors.Join(err, f.Close())
}
