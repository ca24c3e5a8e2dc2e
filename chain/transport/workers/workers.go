package workers

// maxIdle is the number of goroutines that wait for work.
const maxIdle = 64

// Pool runs functions in the background.
type Pool struct {
	next chan func()
	idle chan struct{} // has an element for each goroutine that waits
	stop <-chan struct{}
}

// New returns a pool. Its idle goroutines end when stop is closed.
func New(stop <-chan struct{}) *Pool {
	return &Pool{next: make(chan func()), idle: make(chan struct{}, maxIdle), stop: stop}
}

// Run starts a function and returns immediately. The function may block for any time, and others are
// not delayed by it.
func (p *Pool) Run(f func()) {
	select {
	case p.next <- f:
	default:
		go p.loop(f)
	}
}

func (p *Pool) loop(f func()) {
	for {
		f()
		f = nil // may refer to memory that is no longer needed
		select {
		case p.idle <- struct{}{}:
		default:
			return
		}
		select {
		case f = <-p.next:
			<-p.idle
		case <-p.stop:
			return
		}
	}
}
