package listener

import (
	"log/slog"
	"net/http"
	"sync"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/sigv4"
)

// Rejection describes a request that was not correctly signed, or was a replay.
type Rejection struct {
	Claim sigv4.Claim
	// Addr is the sender's host:port. Path is empty unless the API has it.
	Addr, Path string
	Status     int
	Code       string
}

// reportRejection omits the problem's message, which can repeat the client's input.
func (a *API) reportRejection(r *http.Request, p *problem) {
	if p.status == http.StatusPreconditionFailed && r.Header.Get(adminapi.ProcessHeader) == adminapi.UnknownProcess {
		return // the first step of every change
	}
	rejection := Rejection{Claim: sigv4.ClaimOf(fieldsOf(r), nil), Addr: r.RemoteAddr, Status: p.status, Code: p.Code}
	if e, err := a.find(r.Method, r.URL.Path); err == nil {
		rejection.Path = e.Path
	}
	a.rejections.add(a.cfg.Log, rejection, a.cfg.Now())
	if a.cfg.OnRejection != nil {
		a.cfg.OnRejection(rejection)
	}
}

// rejectionLog logs at most one rejection per minute, so that clients cannot fill the server's log.
type rejectionLog struct {
	mu         sync.Mutex
	last       time.Time
	suppressed int
}

func (l *rejectionLog) add(log *slog.Logger, r Rejection, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.last).Abs() < time.Minute {
		l.suppressed++
		return
	}
	log.Warn("admin request rejected", "remote", r.Addr, "path", r.Path, "code", r.Code, "suppressed", l.suppressed)
	l.last, l.suppressed = now, 0
}
