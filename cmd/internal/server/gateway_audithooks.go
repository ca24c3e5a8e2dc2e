package server

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/events/audithook"
	"catena/cmd/internal/events/sink/webhook"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/minio/auditform"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/network"
	"catena/s3api/audit"
)

// auditHooks sends the audit log to its webhooks.
type auditHooks struct {
	form auditform.Form
	// hooks has the key config.AuditReceiver.Name.
	hooks map[string]*audithook.Hook
}

func (g *gateway) newAuditHooks() (*auditHooks, error) {
	a := &auditHooks{
		form: auditform.Form{Cluster: g.srv.Map().Cluster.String(), Host: network.HostName(g.srv.Config)}, hooks: map[string]*audithook.Hook{},
	}
	for _, r := range g.srv.Config.AuditReceivers() {
		r.Target.GatewayCAs = g.srv.Config.EventCAs
		s, err := webhook.Open(r.Target)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r.Name, err)
		}
		a.hooks[r.Name] = audithook.New(audithook.Config{
			Sink: s, Batch: r.Batch, Connections: int(r.Target.Number("connections")), Timeout: r.Target.Duration("timeout"),
			Header: func(records int) map[string]string { return a.header(r, records) }, EncodeMark: a.form.Mark,
			Logger: g.srv.Log.With("receiver", r.Name),
		})
	}
	return a, nil
}

func (a *auditHooks) header(r config.AuditReceiver, records int) map[string]string {
	header := a.form.Header(records)
	if token := r.Target.Text("auth_token"); token != "" && r.HasRawToken {
		header["Authorization"] = token
	}
	return header
}

func (a *auditHooks) start() {
	for _, h := range a.hooks {
		h.Start()
	}
}

func (a *auditHooks) add(e *audit.Entry) {
	line := a.form.Entry(e)
	for _, h := range a.hooks {
		h.Add(line)
	}
}

// close stops all hooks at once, so that a receiver that hangs takes no time from the others.
func (a *auditHooks) close(ctx context.Context) error {
	failures := make(chan error, len(a.hooks))
	var closing sync.WaitGroup
	for name, h := range a.hooks {
		closing.Go(func() {
			if err := h.Close(ctx); err != nil {
				failures <- fmt.Errorf("%s: %w", name, err)
			}
		})
	}
	closing.Wait()
	close(failures)
	var all error
	for err := range failures {
		all = errors.Join(all, err)
	}
	return all
}

// reports returns the state of each webhook, in no order.
func (a *auditHooks) reports() (all []adminapi.AuditWebhook) {
	for name, h := range a.hooks {
		r := h.Report()
		w := adminapi.AuditWebhook{Name: name, Host: a.form.Host, Error: phrase.FirstLine(r.Err), Waiting: r.Waiting, Lost: r.Lost}
		if r.Lost > 0 {
			w.SecondsSinceLoss = int64(time.Since(r.LastLoss).Seconds())
		}
		all = append(all, w)
	}
	return all
}

func (a *auditHooks) addMetrics(to prometheus.Registerer) error {
	total := func() (sum adminapi.AuditWebhook) {
		for _, w := range a.reports() {
			sum.Waiting, sum.Lost, sum.Error = sum.Waiting+w.Waiting, sum.Lost+w.Lost, sum.Error+w.Error
		}
		return sum
	}
	lost := prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "catena_s3_audit_webhook_lost_records_total", Help: "Records that an audit webhook has refused, or that found its queue full.",
	}, func() float64 { return float64(total().Lost) })
	waiting := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "catena_s3_audit_webhook_waiting_records", Help: "Records that wait in memory for an audit webhook.",
	}, func() float64 { return float64(total().Waiting) })
	failing := flagGauge("catena_s3_audit_webhook_failing", "1 if the last attempt to deliver to an audit webhook has failed.",
		func() bool { return total().Error != "" })
	return errors.Join(to.Register(lost), to.Register(waiting), to.Register(failing))
}
