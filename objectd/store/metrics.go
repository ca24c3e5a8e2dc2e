package store

import (
	"github.com/prometheus/client_golang/prometheus"

	"catena/chain"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
)

// metrics holds the metrics of a store. All have the label store.
type metrics struct {
	records, batches, logBytes, chunkBytes prometheus.Counter
	readers, backlogMisses                 prometheus.Counter
	syncSeconds, commitSeconds             prometheus.Histogram
	failed, slow                           prometheus.Gauge

	labels     prometheus.Labels
	all        []prometheus.Collector
	reg        prometheus.Registerer
	registered bool
}

// newMetrics creates the metrics. register adds them to the registry once the store is open.
func newMetrics(reg prometheus.Registerer, store string, s *Store) *metrics {
	m := &metrics{reg: reg, labels: prometheus.Labels{"store": store}}
	m.records = m.counter("records_total", "Records written and synced.")
	m.batches = m.counter("batches_total", "Groups of records written with one sync.")
	m.logBytes = m.counter("log_bytes_total", "Bytes written to record segments, including padding.")
	m.chunkBytes = m.counter("chunk_bytes_total", "Chunk bytes written.")
	m.readers = m.counter("index_reads_total", "Reads of the index, each of one or more rows. Tails read for queries, and heads for writes.")
	m.backlogMisses = m.counter("backlog_misses_total", "Reads of entries that a joiner of a tablet lacks, and that this store no longer has: its backlog was full, or it has restarted. The joiner then copies the whole tablet.")
	m.syncSeconds = m.histogram("sync_seconds", "Duration of log syncs.")
	m.commitSeconds = m.histogram("commit_seconds", "Time to write and sync a group of records.")
	m.failed = prometheus.NewGauge(prometheus.GaugeOpts(m.opts("failed", "1 if the store has failed, or if the server was started without it.")))
	m.slow = prometheus.NewGauge(prometheus.GaugeOpts(m.opts("slow", "1 if the disk has been slow for minutes, so that all writes to the store's chains wait for it. Absent if the store has failed.")))
	m.all = append(m.all, m.failed, whileWorking{m.slow, s})
	m.addDiskGauges(s)
	m.addChunkGauges(s)
	m.addSegmentGauges(s)
	return m
}

func (m *metrics) opts(name, help string) prometheus.Opts {
	return prometheus.Opts{Namespace: "catena", Subsystem: "store", Name: name, Help: help, ConstLabels: m.labels}
}

func (m *metrics) counter(name, help string) prometheus.Counter {
	c := prometheus.NewCounter(prometheus.CounterOpts(m.opts(name, help)))
	m.all = append(m.all, c)
	return c
}

func (m *metrics) histogram(name, help string) prometheus.Histogram {
	h := prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: "catena", Subsystem: "store", Name: name, Help: help,
		ConstLabels: m.labels, Buckets: prometheus.ExponentialBuckets(25e-6, 2, 18)})
	m.all = append(m.all, h)
	return h
}

func (m *metrics) gaugeFunc(name, help string, value func() float64) prometheus.GaugeFunc {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts(m.opts(name, help)), value)
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// addGauge adds a gauge whose value is computed when the metrics are collected.
func (m *metrics) addGauge(name, help string, value func() float64) {
	m.all = append(m.all, m.gaugeFunc(name, help, value))
}

// addDiskGauges adds the gauges of the disk. A gauge must not wait for the disk: if that hangs, the process
// would have no metrics at all.
func (m *metrics) addDiskGauges(s *Store) {
	add := func(name, help string, value func() float64) {
		m.all = append(m.all, whileWorking{m.gaugeFunc(name, help+" Absent if the store has failed: alert on catena_store_failed.", value), s})
	}
	add("free_bytes", "Space available to new objects and copies. At 0 the store refuses them.", func() float64 { return float64(max(s.free.last.Load().bytes, 0)) })
	add("capacity_bytes", "Size of the store's file system, which may also hold other files.", func() float64 { return float64(s.free.last.Load().total) })
	add("kept_bytes", "Free space that is reserved for deletes and compaction.", func() float64 { return float64(s.free.last.Load().kept) })
	add("dead_bytes", "Space in the log that compaction can free, as of the last scan of the index. It does so only once the log has four full segments.", func() float64 { return float64(s.maintenance.dead.Load()) })
	add("nearly_full", "1 if less than a tenth of the file system is available to new objects.", func() float64 { return oneIf(s.NearlyFull()) })
	m.addGauge("log_waits_for_space", "1 while the log has no disk space and the store acknowledges no writes, not even deletes. See catena_store_free_bytes for an earlier warning.", func() float64 { return oneIf(s.WaitingForSpace()) })
}

func (m *metrics) addChunkGauges(s *Store) {
	add := func(name, help string, value func(space.Stats) float64) {
		m.addGauge(name, help, func() float64 { return value(s.space.Stats()) })
	}
	add("chunks", "Sealed chunks.", func(st space.Stats) float64 { return float64(st.Chunks) })
	add("chunk_live_bytes", "Size of the sealed and the quarantined chunks. Content that clones share counts once.", func(st space.Stats) float64 { return float64(st.Bytes) })
	add("reserved_bytes", "Space reserved for chunks that are being written.", func(st space.Stats) float64 { return float64(st.Reserved) })
	add("quarantined_chunks", "Quarantined copies. They are no longer used and are dropped after the grace period.", func(st space.Stats) float64 { return float64(st.Quarantined) })
	add("quarantined_bytes", "Size of the quarantined copies.", func(st space.Stats) float64 { return float64(st.QuarantinedBytes) })
	m.addGauge("damaged_chunks", "Chunks that a read found damaged and that are not repaired yet.", func() float64 { return float64(s.damage.Chunks.Count(s.cfg.IsNeeded)) })
	m.addGauge("failing", "1 if the disk has damaged a copy that a repair had just written.", func() float64 { return oneIf(s.IsFailing()) })
	m.all = append(m.all, prometheus.NewCounterFunc(
		prometheus.CounterOpts(m.opts("damaged_reads_total", "Reads since the store was created that found data missing, unreadable or different from its checksum. More of the store's data may be damaged.")),
		func() float64 { return float64(s.damage.Reads.Count()) }))
	m.all = append(m.all, prometheus.NewCounterFunc(
		prometheus.CounterOpts(m.opts("repairs_total", "Damaged chunks and small objects that were replaced with an intact copy.")),
		func() float64 { return float64(s.damage.ReadBack.Repairs()) }))
}

func (m *metrics) addSegmentGauges(s *Store) {
	help := map[segment.Kind]string{
		segment.Record: "Segment files of the log.", segment.Chunk: "Segment files with chunks.", segment.Free: "Empty segment files that wait for reuse.",
	}
	for kind, name := range map[segment.Kind]string{segment.Record: "record", segment.Chunk: "chunk", segment.Free: "free"} {
		m.addGauge(name+"_segments", help[kind], func() float64 { n, _ := s.segs.Count(); return float64(n[kind]) })
	}
	m.all = append(m.all, prometheus.NewCounterFunc(
		prometheus.CounterOpts(m.opts("compaction_bytes_total", "The part of catena_store_log_bytes_total that compaction and checkpoints have written.")),
		func() float64 { return float64(s.log.Copied()) }))
	m.addGauge("segment_bytes", "Total length of all segment files.", func() float64 { _, b := s.segs.Count(); return float64(b) })
}

// whileWorking hides a metric once the store has failed. The last value would be stale, and
// 0 would look like a full disk.
type whileWorking struct {
	prometheus.Collector
	s *Store
}

// Collect implements prometheus.Collector.
func (w whileWorking) Collect(ch chan<- prometheus.Metric) {
	if w.s.Failed() == nil {
		w.Collector.Collect(ch)
	}
}

func (m *metrics) register() error {
	if m.reg == nil {
		return nil
	}
	m.reg.Unregister(m.failed) // an earlier Open may have failed
	for i, c := range m.all {
		if err := m.reg.Register(c); err != nil {
			for _, done := range m.all[:i] {
				m.reg.Unregister(done)
			}
			return err
		}
	}
	m.registered = true
	return nil
}

// openFailed registers only the metric failed, so that alerts see a store that could not be opened.
func (m *metrics) openFailed() {
	m.failed.Set(1)
	if m.reg != nil {
		_ = m.reg.Register(m.failed) // fails if this process has already opened the store
	}
}

// MarkMissing sets the metric failed of a store that this process does not open, so that alerts see it.
func MarkMissing(reg prometheus.Registerer, id chain.StoreID) {
	newMetrics(reg, id.String()[:8], nil).openFailed() // registers no metric that reads the store
}

// UnmarkFailed deletes the metric failed of a store that was replaced or removed. reg may be nil.
func UnmarkFailed(reg prometheus.Registerer, id chain.StoreID) {
	if reg != nil {
		reg.Unregister(newMetrics(reg, id.String()[:8], nil).failed)
	}
}

// close unregisters the metrics, so that the store can be opened again.
func (m *metrics) close() {
	if !m.registered {
		return
	}
	for _, c := range m.all {
		m.reg.Unregister(c)
	}
}
