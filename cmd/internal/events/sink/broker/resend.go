package broker

import "catena/cmd/internal/events/sink"

// SendIsolating sends a batch to a broker that fails other messages along with one that is too large.
// It sends those again in halves, and refuses only a message that fails alone.
func SendIsolating(batch []sink.Message, isTooLarge func(error) bool, send func([]sink.Message) []error) []error {
	results := send(batch)
	if len(batch) == 1 {
		if isTooLarge(results[0]) {
			results[0] = sink.Refuse(results[0])
		}
		return results
	}
	resend(batch, results, isTooLarge, func(failed []sink.Message) []error {
		half := len(failed) / 2
		if half == 0 {
			return SendIsolating(failed, isTooLarge, send)
		}
		first := SendIsolating(failed[:half], isTooLarge, send)
		second := SendIsolating(failed[half:], isTooLarge, send)
		return append(first, second...)
	})
	return results
}

// resend passes the messages with a selected result to send, and replaces their results.
func resend(batch []sink.Message, results []error, isSelected func(error) bool, send func([]sink.Message) []error) {
	var selected []sink.Message
	var positions []int
	for i, err := range results {
		if isSelected(err) {
			selected = append(selected, batch[i])
			positions = append(positions, i)
		}
	}
	if len(selected) == 0 {
		return
	}
	for i, err := range send(selected) {
		results[positions[i]] = err
	}
}
