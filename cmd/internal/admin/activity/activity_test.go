package activity

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/audit"
	"catena/s3api/edge"
	"catena/s3api/route"
)

func entry(principal, path string, status int) *audit.Entry {
	return &audit.Entry{Principal: principal, Verdict: audit.Verdict{Resource: "arn:aws:s3:::" + path}, Status: status}
}

func TestFilter(t *testing.T) {
	requests := []*audit.Entry{
		entry("arn:aws:iam::1:root", "photos/a", 200),
		entry("arn:aws:iam::1:user/team/alice", "photos2/photos", 403),
		entry("arn:aws:sts::1:assumed-role/ops/bob", "photos", 503),
		{Principal: audit.Anonymous, Source: "arn:aws:s3:::photos/a", Status: 200, Aborted: "server"},
		{Principal: audit.Unknown, Credential: audit.Credential{AccessKey: "AKIA"}, Status: 400},
	}
	for f, want := range map[adminapi.TraceFilter]string{
		{}: "01234", {Bucket: "photos"}: "023", {Bucket: "photos", Status: "5xx"}: "2",
		{Status: "403"}: "1", {Status: "4xx"}: "14", {Status: "errors"}: "1234",
		{User: "root"}: "0", {User: "Alice"}: "1", {User: "team"}: "", {User: "ops"}: "2", {User: "bob"}: "2", {User: "ops/bob"}: "2",
		{User: "anonymous"}: "3", {User: "AKIA"}: "4", {User: "arn:aws:iam::1:root"}: "0", {User: "arn:aws:iam::2:root"}: "",
	} {
		require.NoError(t, f.Validate())
		got := ""
		for i, e := range requests {
			if f.Matches(&adminapi.TracedRequest{Entry: *e}) {
				got += fmt.Sprint(i)
			}
		}
		require.Equal(t, want, got, "%+v", f)
	}
	require.ErrorContains(t, adminapi.TraceFilter{Bucket: "s3://photos"}.Validate(), "only the name")
}

func FuzzAValidStatusMatchesSomeRequest(f *testing.F) {
	for _, s := range []string{"", "404", "5xx", "errors", "4x4", "600", "200\n"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, status string) {
		filter, matches := adminapi.TraceFilter{Status: status}, false
		for code := 100; code < 600; code++ {
			matches = matches || filter.Matches(&adminapi.TracedRequest{Entry: audit.Entry{Status: code}})
		}
		require.True(t, matches || filter.Validate() != nil)
	})
}

func TestTracerWorksOnlyWhileItIsPolled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := NewTracer("h1")
		poll := func(id, status string) adminapi.TraceBatch {
			b, err := tr.Poll(adminapi.Poll{ID: id, Limit: 2, TraceFilter: adminapi.TraceFilter{Status: status}})
			require.NoError(t, err)
			return b
		}
		require.False(t, tr.IsTracing())
		require.True(t, poll("all", "").Began)
		require.True(t, poll("failed", "errors").Began)
		for range 3 {
			time.Sleep(lease - time.Second)
			require.True(t, tr.IsTracing())
			for _, status := range []int{500, 200, 204, 206} {
				tr.Trace(entry("", "b", status), edge.Event{})
			}
			all := poll("all", "")
			require.Equal(t, []int{2, 204, 206}, []int{all.Skipped, all.Requests[0].Status, all.Requests[1].Status})
			require.Len(t, poll("failed", "errors").Requests, 1)
			require.Zero(t, poll("all", ""))
		}
		for i := range maxWatches - 2 {
			poll(fmt.Sprint(i), "")
		}
		_, err := tr.Poll(adminapi.Poll{ID: "one more", Limit: 1})
		require.ErrorIs(t, err, errTooManyWatches)
		require.Zero(t, poll("all", ""))

		time.Sleep(lease + time.Second)
		require.False(t, tr.IsTracing())
		require.True(t, poll("all", "").Began)
	})
}

func observerOf(h *History) edge.Observer { return h.Observer(edge.Config{}.WithDefaults().Observer) }

func TestHistoryKeepsADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := NewHistory()
		day := func() Series {
			s, err := h.Read(Last(24*time.Hour, time.Hour, time.Now()))
			require.NoError(t, err)
			return s
		}
		for i := range int64(30 * 60) {
			observerOf(h).RequestDone(edge.Event{Op: route.PutObject, Status: 503, Received: 10})
			observerOf(h).RequestDone(edge.Event{Op: route.GetObject, Status: 404, Sent: 1})
			h.SetSpace(i, 1)
			time.Sleep(time.Minute)
		}
		hour := Sample{Reads: 60, Writes: 60, ClientErrors: 60, ServerErrors: 60, Received: 600, Sent: 60, FirstByte: Histogram{120}, Used: 1799, Free: 1}
		require.Equal(t, []Sample{hour, {}}, day().Samples[22:])

		sum := day()
		sum.Merge(day())
		require.Equal(t, []int64{120, 1799}, []int64{sum.Samples[22].Reads, sum.Samples[22].Used}, "each gateway measures all space")

		time.Sleep(24 * time.Hour)
		require.Equal(t, make([]Sample, 24), day().Samples)
		for _, r := range []Range{{}, {Step: time.Hour, Count: 25}, {Step: time.Hour, Count: -1}} {
			_, err := h.Read(r)
			require.Error(t, err)
		}
	})
}

func TestQuantiles(t *testing.T) {
	var h Histogram
	require.Zero(t, h.Quantile(0.5))
	h.add(time.Hour)
	for i := range time.Duration(1000) {
		h.add(i * time.Millisecond)
	}
	require.InEpsilon(t, 0.5, h.Quantile(0.5).Seconds(), 0.05)
	require.InEpsilon(t, 0.99, h.Quantile(0.99).Seconds(), 0.2)
}

func TestCountingDoesNotAllocate(t *testing.T) {
	o := observerOf(NewHistory())
	require.Zero(t, testing.AllocsPerRun(100, func() { o.RequestDone(edge.Event{Op: route.GetObject}) }))
}

func BenchmarkCounting(b *testing.B) {
	o := observerOf(NewHistory())
	for b.Loop() {
		o.RequestDone(edge.Event{Op: route.GetObject, FirstByte: time.Millisecond})
	}
}

func TestTheConsolesQuestionsAreNoErrors(t *testing.T) {
	var s Sample
	s.count(&edge.Event{Via: audit.ViaConsole, Status: 404})
	require.Zero(t, s.ClientErrors)
	for _, ev := range []edge.Event{{Via: audit.ViaConsole, Status: 403}, {Via: audit.ViaWebsite, Status: 404}, {Status: 404}} {
		s.count(&ev)
	}
	require.EqualValues(t, 3, s.ClientErrors)
}
