package sched

import "time"

const (
	// maxCredit is the time that copies can save. It carries them through a short burst of requests.
	maxCredit = 50 * time.Millisecond
	// maxRepayment limits the wait for a debt, so that one stall of the disk does not stop the copies for long.
	maxRepayment = 2 * time.Second
	// idleFactor is how much faster credit grows while no client uses the disk. If a debt ended at once, the gap between two
	// requests of one client would admit a whole window, and that client would get one request in for each window.
	idleFactor = 2
)

// account divides a disk's time. Copies earn their share of it, and pay for the time that they take from clients.
type account struct {
	// share is that of the most urgent copy, or of the last one.
	share float64
	// credit is negative while the copies have had more than their share.
	credit time.Duration
}

// advance accounts for a period in which clients and copies had work of these costs at the disk. It assumes that the disk divides
// its time in proportion to them.
func (a *account) advance(period time.Duration, clients, copies int64) {
	rate := a.share * idleFactor
	if clients > 0 {
		rate = a.share - float64(copies)/float64(clients+copies)
	}
	credit := float64(a.credit) + rate*float64(period)
	a.credit = time.Duration(min(max(credit, -a.share*float64(maxRepayment)), float64(maxCredit)))
}

// wait returns the least time until the debt is repaid.
func (a *account) wait() time.Duration {
	return time.Duration(float64(max(-a.credit, 0)) / (a.share * idleFactor))
}

// window returns the cost of the copies that may be in progress. Beside a long queue of clients, they need more for their share.
func (a *account) window(clients int64) int64 {
	return min(max(int64(float64(clients)*a.share/max(1-a.share, 0.1)), minWindow), maxWindow)
}
