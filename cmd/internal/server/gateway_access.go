package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/prometheus/client_golang/prometheus"

	"catena/chain"
	"catena/s3api/audit"
	"catena/s3api/iam"
)

// newDirectory returns the directory of users. It needs runDirectory.
func (g *gateway) newDirectory() (*iam.Directory, error) {
	k := g.srv.Keys.Current()
	return iam.New(iam.Config{
		Records: g.srv.Backend, MasterKey: k.ClusterSecret, Root: NewRootCredential(k)[k.Access],
		Grace: g.srv.Config.AccessGrace, Logger: g.srv.Log, Registerer: g.srv.Metrics,
		KeyOptionsAllowed: func() bool { return g.srv.Map().Feature >= chain.FeatureKeys },
	})
}

// runDirectory keeps the directory and the console up to date until the gateway stops.
func (g *gateway) runDirectory(d *iam.Directory) {
	stopKeys := g.followKeys(d) // first, because the records may need earlier secrets
	ctx, cancel := context.WithCancel(context.Background())
	g.stopDirectory = func() { cancel(); stopKeys() }
	go d.Run(ctx)
}

// openAuditLog sets g.audit if the settings ask for one.
func (g *gateway) openAuditLog() error {
	if path := g.srv.Config.AuditLog; path != "" {
		var w io.Writer = appendFile(path)
		if path == "-" {
			w = os.Stdout
		}
		if err := audit.Probe(w); err != nil {
			return fmt.Errorf("audit-log: %w", err)
		}
		g.audit = audit.NewLog(w, g.srv.Log)
	}
	return g.addAuditMetrics()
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
