package transport

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

// Values of the label "reason".
const (
	dropFull        = "queue_full"
	dropUnreachable = "unreachable"
	dropRefused     = "refused"

	failDial     = "dial"
	failSilent   = "silent"
	failExpired  = "expired"
	failProtocol = "protocol"
	failBroken   = "broken"
)

type metrics struct {
	reg        prometheus.Registerer
	registered []prometheus.Collector

	sent, received    [laneCount]prometheus.Counter
	connections       *prometheus.GaugeVec
	dropped, failures *prometheus.CounterVec
	rejected          prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	const prefix = "catena_node_transport_"
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: prefix + name, Help: help}, labels)
	}
	sent := counters("sent_bytes_total", "Bytes of frames written.", "lane")
	received := counters("received_bytes_total", "Bytes of frames read.", "lane")
	m := &metrics{
		reg:      reg,
		dropped:  counters("dropped_total", "Messages that this node dropped, and requests that it refused.", "lane", "reason"),
		failures: counters("failures_total", "Failed dials and lost connections.", "lane", "reason"),
		connections: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: prefix + "connections", Help: "Established connections in both directions."}, []string{"lane"}),
		rejected: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "rejected_total", Help: "Accepted connections whose handshake failed."}),
	}
	for lane := range Lane(laneCount) {
		m.sent[lane] = sent.WithLabelValues(lane.String())
		m.received[lane] = received.WithLabelValues(lane.String())
	}
	if reg == nil {
		return m, nil
	}
	for _, c := range []prometheus.Collector{sent, received, m.dropped, m.failures, m.connections, m.rejected} {
		if err := reg.Register(c); err != nil {
			m.unregister()
			return nil, err
		}
		m.registered = append(m.registered, c)
	}
	return m, nil
}

func (m *metrics) unregister() {
	for _, c := range m.registered {
		m.reg.Unregister(c)
	}
}

func (m *metrics) drop(l Lane, reason string) { m.dropped.WithLabelValues(l.String(), reason).Inc() }

func (m *metrics) fail(l Lane, reason string) { m.failures.WithLabelValues(l.String(), reason).Inc() }

func failureReason(err error) string {
	switch {
	case errors.Is(err, errSilent):
		return failSilent
	case errors.Is(err, errExpired):
		return failExpired
	}
	for _, violation := range []error{errProtocol, errVersion, errFlags, errChecksum, errTooLarge} {
		if errors.Is(err, violation) {
			return failProtocol
		}
	}
	return failBroken
}
