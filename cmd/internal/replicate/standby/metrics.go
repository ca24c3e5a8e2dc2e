package standby

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/chain/transport/retry"
	"catena/cmd/internal/base/gauge"
	"catena/cmd/internal/manage/adminapi"
)

// observeEvery is how often each gateway reads the status, and how long it waits for it.
const observeEvery = 5 * time.Second

// LastStatus returns a recent result of Status without the single replicas, or nil before the first. It does not block. The caller must not change it.
func (s *Service) LastStatus() *adminapi.Site { return s.observed.Load() }

// runObserver refreshes LastStatus. After a failure the old status stays, and its times make the copy look older.
func (s *Service) runObserver(ctx context.Context) {
	for {
		limited, cancel := context.WithTimeout(ctx, observeEvery)
		if site, err := s.pairStatus(limited); err == nil {
			s.observed.Store(&site)
		}
		cancel()
		if !retry.Pause(ctx, observeEvery) {
			return
		}
	}
}

// roles has a site's status as a source and as a standby. That of a role that it does not have is zero.
type roles struct {
	source  adminapi.SourceStatus
	standby adminapi.StandbyStatus
}

// readable returns whether the standby of the pair can read its objects, or "" without a pair.
func (r *roles) readable() string {
	if r.standby.State == adminapi.SiteStandby {
		return r.standby.Readable
	}
	if r.source.State == adminapi.SiteRetired {
		return ""
	}
	return r.source.Readable
}

// metrics implements prometheus.Collector.
type metrics struct {
	status func() *adminapi.Site
	gauges gauge.Table[roles]
}

// Collector returns the metrics of the site. Each gateway reports the cluster.
func (s *Service) Collector() prometheus.Collector {
	m := &metrics{status: s.LastStatus}
	add := m.gauges.Add
	add("catena_s3_site_failing", "1 if this site cannot bring its standby up to date.",
		func(r roles) float64 { return gauge.Flag(len(r.source.Problems) > 0) })
	add("catena_s3_site_needs_pairing", "1 if the standby does not know this site's key, as after the loss of its data.",
		func(r roles) float64 { return gauge.Flag(r.source.NeedsPairing) })
	add("catena_s3_site_copy_unreadable", "1 at both sites if the standby has damaged objects, or lacks the disks or keys to read some.",
		func(r roles) float64 { return gauge.Flag(adminapi.LacksData(r.readable())) })
	add("catena_s3_site_copy_unchecked", "1 if it is unknown whether the standby can read its objects, as when it is away or runs release 0.4.",
		func(r roles) float64 { return gauge.Flag(r.readable() == adminapi.ReadableUnknown) })
	add("catena_s3_site_switching", "1 if this site is read-only because of a handover, the promotion of its standby, or its own unfinished promotion.",
		func(r roles) float64 {
			return gauge.Flag(r.source.State != "" && r.source.State != adminapi.SiteSending || r.standby.State == adminapi.SitePromoting)
		})
	add("catena_s3_standby", "1 if this site is a standby that has not been promoted. Each gateway reports the cluster.",
		func(r roles) float64 { return gauge.Flag(r.standby.State == adminapi.SiteStandby) })
	add("catena_s3_standby_complete_timestamp_seconds", "Time up to which this standby is complete, as its source has reported, or 0.",
		func(r roles) float64 { return gauge.Timestamp(r.standby.CompleteUpTo) })
	add("catena_s3_standby_contact_timestamp_seconds", "Time of the source's last report to this standby, or 0.",
		func(r roles) float64 { return gauge.Timestamp(r.standby.LastContact) })
	add("catena_s3_standby_kept_bytes", "Size of the replaced and deleted versions that this site keeps, at the last count.",
		func(r roles) float64 { return float64(r.standby.Kept.Bytes) })
	add("catena_s3_standby_kept_versions", "Replaced and deleted versions that this site keeps, at the last count.",
		func(r roles) float64 { return float64(r.standby.Kept.Versions) })
	add("catena_s3_standby_only_copies", "Kept versions that may exist at no other site, although no client has deleted them.",
		func(r roles) float64 { return float64(r.standby.Kept.OnlyCopies) })
	return m
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(out chan<- *prometheus.Desc) { m.gauges.Describe(out) }

// Collect implements prometheus.Collector.
func (m *metrics) Collect(out chan<- prometheus.Metric) {
	site := m.status()
	if site == nil {
		return
	}
	var r roles
	if site.Source != nil {
		r.source = *site.Source
	}
	if site.Standby != nil {
		r.standby = *site.Standby
	}
	m.gauges.Collect(out, r)
}
