package operator

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/cmd/internal/admin/status"
)

const (
	// countEvery is the least time between two counts. Each asks all nodes, and scrapes are anonymous.
	countEvery = 10 * time.Second
	// countWait is how long a scrape waits for the count that it starts. An absent node makes a count take seconds.
	countWait = 200 * time.Millisecond
	// countMaxAge is the age at which a count is no longer reported.
	countMaxAge = 5 * time.Minute
)

var belowFactorDesc = prometheus.NewDesc("catena_master_below_factor_bytes",
	"Data that lacks a copy or a shard, counting one copy. The kinds are chunks, coded, and tablets, which is an estimate. "+
		"Only the leader exports it. It is a lower bound while no member of a chain responds.", []string{"kind"}, nil)

// BelowFactorCollector returns a collector of the bytes that `catena status` reports below the factor. It does nothing between scrapes.
func (o *Operator) BelowFactorCollector() prometheus.Collector {
	return &belowFactor{
		leads: func() bool { srv := o.server.Load(); return srv != nil && srv.Masters != nil && srv.Masters.Leads() },
		count: func() map[string]int64 { return o.server.Load().countBelowFactor() },
	}
}

// countBelowFactor returns the bytes by kind, or nil if the masters do not respond.
func (srv *Server) countBelowFactor() map[string]int64 {
	ctx, cancel := context.WithTimeout(srv.Context, countEvery+viewTimeout)
	defer cancel()
	st, views, err := srv.masterStatus(ctx)
	if err != nil {
		return nil
	}
	replicas := status.ReplicasOf(&st, views, srv.Map())
	below := replicas.BelowFactor()
	return map[string]int64{"chunks": below.Bytes, "tablets": below.TabletBytes, "coded": replicas.LackingShards().Bytes}
}

type belowFactor struct {
	leads func() bool
	count func() map[string]int64

	mu         sync.Mutex
	isCounting bool
	counted    time.Time
	bytes      map[string]int64
}

// Describe implements prometheus.Collector.
func (b *belowFactor) Describe(ch chan<- *prometheus.Desc) { ch <- belowFactorDesc }

// Collect implements prometheus.Collector.
func (b *belowFactor) Collect(ch chan<- prometheus.Metric) {
	if !b.leads() {
		return
	}
	select {
	case <-b.refresh():
	case <-time.After(countWait):
	}
	b.mu.Lock()
	bytes, age := b.bytes, time.Since(b.counted)
	b.mu.Unlock()
	if age < countMaxAge {
		for kind, n := range bytes {
			ch <- prometheus.MustNewConstMetric(belowFactorDesc, prometheus.GaugeValue, float64(n), kind)
		}
	}
}

// refresh starts a count if one is due. The channel is closed at its end, or at once if none has started.
func (b *belowFactor) refresh() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	done := make(chan struct{})
	if b.isCounting || time.Since(b.counted) < countEvery {
		close(done)
		return done
	}
	b.isCounting = true
	go func() {
		defer close(done)
		bytes := b.count()
		b.mu.Lock()
		defer b.mu.Unlock()
		b.isCounting, b.counted, b.bytes = false, time.Now(), bytes
	}()
	return done
}
