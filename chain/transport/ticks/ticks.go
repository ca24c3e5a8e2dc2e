package ticks

import "time"

// origin is the instant from which all periods count.
var origin = time.Now()

// Next returns a channel that receives at the next multiple of the period. A loop that calls Next after each tick
// behaves like a time.Ticker: it drops the ticks that it misses.
func Next(period time.Duration) <-chan time.Time {
	return time.After(delay(time.Since(origin), period, 0))
}

// After is like Next, but skips a multiple that is less than half a period away. It suits a pause between two checks.
func After(period time.Duration) <-chan time.Time {
	return time.After(delay(time.Since(origin), period, period/2))
}

// delay returns the time from now to the first multiple of the period that is more than least away.
func delay(now, period, least time.Duration) time.Duration {
	if now < 0 { // a fake clock
		return period
	}
	return least + period - (now+least)%period
}
