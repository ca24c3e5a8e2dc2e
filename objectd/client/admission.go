package client

import (
	"context"

	"catena/chain"
	"catena/chain/tablet"
)

// A tablet refuses commands while 256 of them, or 4 MiB, are on their way to the disks. A client that tries more often
// then gets more of this window: with one leaked URL, 1,600 connections delayed all other writes to a tablet by seconds.
// Config.Admit can let clients take turns instead. WriteWindow must not exceed what a tablet accepts.
const (
	// WriteWindow is the sum of the weights of the commands that a tablet should have at once.
	WriteWindow = 3 << 20
	// leastWeight lets fewer than 256 commands into the window.
	leastWeight = 16 << 10
	// completionWeight lets few completions into the window. Each compares all parts of its upload, for up to 100 ms,
	// while all other commands wait.
	completionWeight = WriteWindow / 4
	// keyWeight is the weight of each key that a command deletes.
	keyWeight = 1 << 10
)

// weight returns how much of a tablet's window a command takes.
func weight(a tablet.Action) int64 {
	n := 0
	switch a := a.(type) {
	case *tablet.PutObject:
		n = len(a.Bytes)
	case *tablet.PutPart:
		n = len(a.Bytes)
	case *tablet.SetSetting:
		n = len(a.Value)
	case *tablet.SetIdentities:
		n = a.Size()
	case *tablet.Complete:
		n = completionWeight
	case *tablet.DeleteMany:
		n = len(a.Keys) * keyWeight
	case *tablet.EditChanges:
		n = len(a.Edits) * keyWeight
	}
	return int64(max(n, leastWeight))
}

// admit waits until a command may be sent to a tablet. If it fails, the command has had no effect.
func (c *Client) admit(ctx context.Context, owner []byte, a tablet.Action) (end func(), err error) {
	_, cfg, err := c.tabletOf(owner)
	if err != nil {
		return func() {}, nil // Do retries until there is a map
	}
	leave, err := c.enter(service{cfg.Chain, true})
	if err != nil || c.admission == nil {
		return leave, err
	}
	release, err := c.admission(ctx, uint64(cfg.Chain), weight(a))
	if err != nil {
		leave()
		return nil, &chain.Refusal{Kind: chain.RefusedBusy, Chain: cfg.Chain, Detail: err.Error()}
	}
	return func() { release(); leave() }, nil
}
