package fsck

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"catena/objectd/erasure"
	"catena/objectd/store"
)

const (
	// keepSweep is how long a store waits for the next request of a sweep. A later one has to sort the rows again.
	keepSweep = time.Minute
	// minItemBytes is what a payload counts at least, so that a page of scattered ones also ends soon.
	minItemBytes = 8 << 10
)

// Sweeper answers OpSweep. It keeps the order of each sweep between its requests. The zero value is ready for use.
type Sweeper struct {
	// waiting maps Sweep.ID to *sweepCursor. A cursor belongs to its timer, unless a request stops that.
	waiting sync.Map
}

type sweepCursor struct {
	store *store.Store
	order *store.DiskOrder
	// after is the last mark that a page has covered. cancel interrupts the sort.
	after  []byte
	cancel context.CancelFunc
	expiry *time.Timer
}

func (c *sweepCursor) close() {
	c.cancel()
	c.order.Close()
}

// Serve reads the next page of a sweep.
func (s *Sweeper) Serve(ctx context.Context, st *store.Store, q *Request) (reply Reply, err error) {
	if q.Sweep == nil {
		return reply, errors.New("the request names no sweep")
	}
	c, id := s.take(st, q.Sweep), q.Sweep.ID
	defer context.AfterFunc(ctx, c.cancel)()
	if reply.Swept, err = c.readPage(ctx, q); err != nil || reply.Swept.Next == nil {
		c.close()
		return reply, err
	}
	c.expiry = time.AfterFunc(keepSweep, func() {
		s.waiting.CompareAndDelete(id, c)
		c.close()
	})
	s.waiting.Store(id, c)
	return reply, nil
}

// take returns the cursor of a sweep. It makes a new one unless the request continues the previous page.
func (s *Sweeper) take(st *store.Store, q *Sweep) *sweepCursor {
	kept, _ := s.waiting.LoadAndDelete(q.ID)
	if c, ok := kept.(*sweepCursor); ok && c.store == st && bytes.Equal(c.after, q.After) && c.expiry.Stop() {
		return c
	}
	var keys []store.Key
	for _, r := range q.Replicas {
		keys = append(keys, r.Key)
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &sweepCursor{store: st, order: st.InDiskOrder(ctx, keys, q.After), cancel: cancel}
}

func (c *sweepCursor) readPage(ctx context.Context, q *Request) (page SweptPage, err error) {
	isCoded := map[store.Key]bool{}
	for _, r := range q.Sweep.Replicas {
		isCoded[r.Key] = r.IsCoded
	}
	for cost := 0; cost < pageBytes && len(page.Items) < q.limit(); {
		l, err := c.order.Next()
		if err == io.EOF {
			return page, nil
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return page, err
		}
		item := SweptItem{Chain: l.Key.Chain, Chunk: l.Header.ID, Row: l.Row}
		switch b, err := c.store.ReadVerified(l); {
		case isCopyDamaged(err):
			page.Items = append(page.Items, item)
		case err == nil && isCoded[l.Key]:
			item.Signature = erasure.Shorten(erasure.Signature(b))
			page.Items = append(page.Items, item)
		case err != nil && !errors.Is(err, store.ErrGone):
			return page, err
		}
		c.after, page.Bytes, cost = l.Mark, page.Bytes+int64(l.Size), cost+max(int(l.Size), minItemBytes)
	}
	page.Next = c.after
	return page, nil
}
