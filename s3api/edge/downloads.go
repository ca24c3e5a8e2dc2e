package edge

import "runtime"

// A client with hundreds of fast downloads keeps as many goroutines runnable, and each step of any other request waits for
// all of them. So a download takes a turn before its first frame and after each MiB, and client networks alternate.
//
// It cannot keep the turn while it reads and sends the frame, because disks and clients may be slow. Instead it keeps the turn
// until the goroutines that are already runnable have run. So frames begin only as fast as the processors finish them.

const (
	// maxWithoutTurn is the length of the longest download that takes no turns.
	maxWithoutTurn = 64 << 10
	// bytesPerTurn makes downloads with small frames as fast as those with large ones.
	bytesPerTurn = 1 << 20
)

// newDownloadBudget returns the budget for downloads that begin a frame.
func newDownloadBudget() *budget {
	processors := int64(Processors())
	b := newBudget(processors, max(1, processors/2))
	b.inOrder = true
	return b
}

// next returns the next frame of the stream when it is the turn of its client.
func (f *frames) next() (frame []byte, err error) {
	defer recoverStream(&err)
	if f.length > maxWithoutTurn && f.leftInTurn <= 0 {
		turn := f.ex.awaitProcessor(f.ex.srv.downloads)
		runtime.Gosched()
		turn.release()
		f.leftInTurn = bytesPerTurn
	}
	frame, err = f.s.Next()
	f.leftInTurn -= len(frame)
	return frame, err
}
