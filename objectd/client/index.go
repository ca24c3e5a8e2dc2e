package client

import (
	"context"
	"time"

	"catena/chain"
	"catena/chain/tablet"
)

// Do sends a command to the head of the tablet that owns the key. Until the context ends, it
// retries if an attempt was refused without effect or got no answer. In the second case it
// marks the next attempts as repeats. The error is a *chain.Refusal. RefusedUnknown means that
// an attempt may still take effect; any other kind means that this call had no effect. If the caller
// has marked the command as a repeat, RefusedUnknown can be due to an earlier call. Answer.Unused is then
// set if all attempts of this one were refused. If the tablet refused a repeat, the answer has its ResponseHeader.
func (c *Client) Do(ctx context.Context, owner []byte, cmd tablet.Command) (tablet.Answer, error) {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	end, err := c.admit(ctx, owner, cmd.Action)
	if err != nil {
		if cmd.Repeat {
			err = errUnknown(0, err)
		}
		return tablet.Answer{Unused: true}, err
	}
	defer func() { end() }()
	var tries tablet.Attempts
	retry := c.retries(true)
	var last error
	var at chain.ChainID
	for {
		t, cfg, err := c.tabletOf(owner)
		if err == nil {
			at = t.Chain
			try := tries.Next(cmd)
			try.Tablet, try.Generation = t.ID, t.Generation
			var answer tablet.Answer
			answer, err = c.propose(ctx, cfg, &try)
			switch {
			case err != nil:
				tries.Failed(err)
			case answer.Status == tablet.RefusedTablet:
				retry.keyRefused(t, answer.Generation)
				end() // the retries must not fill the window of the tablet's other keys
				end, err = func() {}, errRangeChanged(cfg)
			case !tries.Final(try, &answer):
				return tablet.Answer{ResponseHeader: answer.ResponseHeader, Unused: !tries.Sent}, errUnknown(at, answer.Status)
			default:
				retry.served(at)
				answer.Unused = tries.Unused(cmd, &answer)
				return answer, nil
			}
			// A full disk is no reason to wait, whatever became of the caller's earlier calls.
			if !tries.Sent && (chain.IsRefusal(err, chain.RefusedFull) || isFinal(err) && !cmd.Repeat) {
				return tablet.Answer{Unused: true}, err
			}
		}
		last = err
		if !retry.next(ctx, at) {
			break
		}
	}
	if tries.Sent || cmd.Repeat {
		return tablet.Answer{Unused: !tries.Sent}, errUnknown(at, last)
	}
	return tablet.Answer{}, retry.notDone(at, last)
}

// propose makes one attempt, with a timeout. If the command refers to chunks, it waits for the answer even after a
// cancellation. Without the answer, the chunks of a refused command would be kept for a day, so a client could fill the
// disks by disconnecting.
func (c *Client) propose(ctx context.Context, cfg chain.Config, cmd *tablet.Command) (tablet.Answer, error) {
	timeout := c.tryFor
	if deadline, ok := ctx.Deadline(); ok && cmd.Stamp != 0 {
		ctx, timeout = context.WithoutCancel(ctx), min(timeout, time.Until(deadline))
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.node.Propose(ctx, cfg.Chain, cfg.Head(), cmd)
}

// Query sends a query to the tail of the tablet that owns the key. It retries until the context
// ends, but only briefly if no member can read the rows. The error is a *chain.Refusal.
func (c *Client) Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error) {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	// A query that waits must not be the one request that tries a chain which was down: the others would fail meanwhile.
	if _, cfg, err := c.tabletOf(owner); err == nil && q.WaitMs() == 0 {
		leave, err := c.enter(service{cfg.Chain, false})
		if err != nil {
			return tablet.Result{}, err
		}
		defer leave()
	}
	retry := c.retries(false)
	var at chain.ChainID
	for {
		t, cfg, err := c.tabletOf(owner)
		if err == nil {
			at = t.Chain
			q.Tablet, q.Generation = t.ID, t.Generation
			var res tablet.Result
			res, err = c.query(ctx, &cfg, &q)
			if err == nil && res.Status != tablet.RefusedTablet {
				retry.served(at)
				return res, nil
			}
			if chain.IsRefusal(err, chain.RefusedInvalid) {
				return tablet.Result{}, err
			}
			if isDamage(err) || chain.IsRefusal(err, chain.RefusedFailed) && cfg.Factor == 1 && len(cfg.Serving) == 1 && c.isNewest(&cfg) {
				if retry.retryUnreadable(ctx) {
					continue
				}
				if isDamage(err) {
					err = c.errDamaged(at, err)
				}
				return tablet.Result{}, err
			}
			if err == nil {
				retry.keyRefused(t, res.Generation)
				err = errRangeChanged(cfg)
			}
		}
		if !retry.next(ctx, at) {
			return tablet.Result{}, retry.notDone(at, err)
		}
	}
}

// query makes one attempt. If reads are confirmed, it first checks that the configuration is still in force.
func (c *Client) query(ctx context.Context, cfg *chain.Config, q *tablet.Query) (tablet.Result, error) {
	if c.confirmReads {
		if err := c.confirm(ctx, cfg); err != nil {
			return tablet.Result{}, err
		}
	}
	return c.node.Query(ctx, cfg.Chain, cfg.Tail(), q)
}

// confirm asks the head to confirm a configuration with all its members.
func (c *Client) confirm(ctx context.Context, cfg *chain.Config) error {
	ctx, cancel := context.WithTimeout(ctx, c.tryFor)
	defer cancel()
	return c.node.ProbeChain(ctx, cfg.Chain, cfg.Head(), cfg.Epoch)
}
