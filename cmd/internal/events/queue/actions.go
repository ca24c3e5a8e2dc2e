package queue

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/queue/sqs"
	"catena/cmd/internal/events/target"
	"catena/s3api/s3err"
)

// This file carries out the SQS calls of consumers after they were authorized. Whatever concerns messages becomes a request to the
// gateway that owns the queue.

// maxOwnerWait is the longest wait of one request to the owner. A long poll consists of several, so it notices when the queue gets
// another owner.
const maxOwnerWait = 2 * time.Second

func (c *call) execute(ctx context.Context) (*sqs.Result, error) {
	if c.action == sqs.ListQueues {
		return c.listQueues(ctx)
	}
	q, err := c.lookUp(ctx)
	if err != nil {
		return nil, err
	}
	switch c.action {
	case sqs.GetQueueURL:
		return &sqs.Result{URL: c.url(q.Name)}, nil
	case sqs.CreateQueue:
		return &sqs.Result{URL: c.url(q.Name)}, c.in.CheckDeclared(settingsOf(q))
	case sqs.ListQueueTags:
		return &sqs.Result{}, nil // queues have no tags
	case sqs.GetQueueAttributes:
		return c.getAttributes(ctx, q)
	case sqs.ReceiveMessage:
		return c.receive(ctx, q)
	}
	return c.deleteOrHide(ctx)
}

// lookUp returns the queue that the call names. A queue of another account is reported as missing.
func (c *call) lookUp(ctx context.Context) (target.Target, error) {
	q, err := c.cfg.Targets.Lookup(ctx, targetID(c.in.Queue))
	isMissing := errors.Is(err, notify.ErrNotFound) || err == nil && !c.isOwn(q)
	switch {
	case isMissing && c.action == sqs.CreateQueue:
		return q, sqs.Errorf(sqs.UnsupportedOperation, "The queue %s does not exist in account %s, and CreateQueue only accepts one that does. "+
			"An operator adds it with `catena events add %[1]s queue`.", c.in.Queue, c.in.Account)
	case isMissing:
		return q, sqs.Errorf(sqs.NonExistentQueue, "The queue %s does not exist in account %s. An operator adds it with `catena events add %[1]s queue`.",
			c.in.Queue, c.in.Account)
	case err != nil:
		return q, unavailable(err)
	}
	return q, nil
}

// isOwn reports whether a queue belongs to the call's account.
func (c *call) isOwn(t target.Target) bool {
	return slices.Contains(t.Accounts, c.in.Account)
}

func targetID(queue string) target.ID { return target.Target{Name: queue, Kind: target.Queue}.ID() }

func unavailable(cause error) error {
	return s3err.NewMessage(s3err.ServiceUnavailable, "The queue cannot be reached at the moment. Please try again.").WithCause(cause)
}

// url returns the URL of a queue, at the address that the client has used. It trusts any proxy about the scheme, because
// the answer affects only that client.
func (c *call) url(queue string) string {
	scheme := "http"
	if c.http.TLS || strings.EqualFold(c.http.Header.Get("x-forwarded-proto"), "https") {
		scheme = "https"
	}
	return scheme + "://" + c.http.Host + "/" + c.in.Account + "/" + queue
}

func (c *call) listQueues(ctx context.Context) (*sqs.Result, error) {
	all, err := c.cfg.Targets.Queues(ctx)
	if err != nil {
		return nil, unavailable(err)
	}
	var names []string
	for _, t := range all {
		if c.isOwn(t) && strings.HasPrefix(t.Name, c.in.Prefix) && t.Name > c.in.After {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	result := &sqs.Result{}
	if len(names) > c.in.Limit {
		names = names[:c.in.Limit]
		result.NextToken = names[len(names)-1]
	}
	for _, name := range names {
		result.URLs = append(result.URLs, c.url(name))
	}
	return result, nil
}

const (
	attributeVisible = "ApproximateNumberOfMessages"
	attributeHidden  = "ApproximateNumberOfMessagesNotVisible"
)

func settingsOf(q target.Target) sqs.Settings {
	return sqs.Settings{Visibility: int(q.Duration("visibility").Seconds()), Wait: int(q.Duration("wait").Seconds())}
}

func (c *call) getAttributes(ctx context.Context, q target.Target) (*sqs.Result, error) {
	all := settingsOf(q).Attributes()
	all["QueueArn"] = c.arn()
	all["CreatedTimestamp"] = strconv.FormatInt(q.Created.Unix(), 10)
	all["ApproximateNumberOfMessagesDelayed"] = "0"
	if c.in.Wants(attributeVisible) || c.in.Wants(attributeHidden) {
		rep, err := c.owners.ask(ctx, ownerRequest{Queue: c.queueID(), Verb: verbCount})
		if err != nil {
			return nil, unavailable(err)
		}
		all[attributeVisible] = strconv.FormatInt(rep.Visible, 10)
		all[attributeHidden] = strconv.FormatInt(rep.Hidden, 10)
	}
	return &sqs.Result{Attributes: c.in.Select(all)}, nil
}

func (c *call) queueID() queueID { return queueID{Account: c.in.Account, Name: c.in.Queue} }

func (c *call) signer() signer { return signer{secret: c.cfg.Secret(), queue: c.queueID()} }

func (c *call) receive(ctx context.Context, q target.Target) (*sqs.Result, error) {
	req := ownerRequest{Queue: c.queueID(), Verb: verbReceive, Limit: c.in.Limit, Visibility: q.Duration("visibility"), Wait: q.Duration("wait")}
	if c.in.Visibility != nil {
		req.Visibility = *c.in.Visibility
	}
	if c.in.Wait != nil {
		req.Wait = *c.in.Wait
	}
	var (
		deliveries []delivery
		pollErr    error
	)
	err := c.http.Idle(ctx, func(ctx context.Context) { deliveries, pollErr = c.poll(ctx, req) })
	if err == nil {
		err = c.authorize(ctx) // the key may have been revoked during the wait
	}
	if err != nil {
		c.giveBack(ctx, deliveries)
		return nil, err
	}
	if pollErr != nil {
		return nil, unavailable(pollErr)
	}
	c.messages = len(deliveries)
	result := &sqs.Result{}
	for _, d := range deliveries {
		result.Messages = append(result.Messages, c.message(d))
	}
	return result, nil
}

// poll waits for messages. It returns none if ctx ends first, so that a server can shut down without an error for its consumers.
func (c *call) poll(ctx context.Context, req ownerRequest) ([]delivery, error) {
	c.metrics.waiting.Inc()
	defer c.metrics.waiting.Dec()
	end := time.Now().Add(req.Wait)
	for {
		req.Wait = min(max(time.Until(end), 0), maxOwnerWait)
		rep, err := c.owners.ask(ctx, req)
		switch {
		case len(rep.Deliveries) > 0, ctx.Err() != nil:
			return rep.Deliveries, nil
		case err != nil, !time.Now().Before(end):
			return nil, err
		}
	}
}

// giveBack makes received messages visible again, because the call fails and its consumer will not get them.
func (c *call) giveBack(ctx context.Context, deliveries []delivery) {
	if len(deliveries) == 0 {
		return
	}
	req := ownerRequest{Queue: c.queueID(), Verb: verbHide}
	for _, d := range deliveries {
		req.Items = append(req.Items, messageRef{Receipt: d.Receipt, IsUnsent: true})
	}
	_, _ = c.owners.ask(context.WithoutCancel(ctx), req) // after a failure, their timeout has the same effect
}

func (c *call) message(d delivery) sqs.Message {
	m := sqs.Message{ID: d.Receipt.messageID(), Handle: c.signer().sign(d.Receipt)}
	m.SetBody(d.Body)
	m.Attributes = c.in.Select(sqs.Attributes{
		"SenderId":                         c.in.Account,
		"SentTimestamp":                    strconv.FormatInt(d.Sent, 10),
		"ApproximateReceiveCount":          strconv.Itoa(d.Receives),
		"ApproximateFirstReceiveTimestamp": strconv.FormatInt(d.FirstReceived, 10),
	})
	return m
}

// deleteOrHide deletes the messages of the call, or changes their visibility.
func (c *call) deleteOrHide(ctx context.Context) (*sqs.Result, error) {
	req := ownerRequest{Queue: c.queueID(), Verb: verbHide}
	if c.action == sqs.DeleteMessage || c.action == sqs.DeleteMessageBatch {
		req.Verb = verbDelete
	}
	var valid []*sqs.Entry
	for i := range c.in.Entries {
		entry := &c.in.Entries[i]
		if entry.Err != nil {
			continue
		}
		r, err := c.signer().open(entry.Handle)
		if err != nil {
			entry.Err = err
			continue
		}
		valid = append(valid, entry)
		req.Items = append(req.Items, messageRef{Receipt: r, Visibility: entry.Visibility})
	}
	if len(valid) == 0 {
		return sqs.ResultOf(c.in)
	}
	rep, err := c.owners.ask(ctx, req)
	if err != nil {
		return nil, unavailable(err)
	}
	for i, entry := range valid {
		if entry.Err = rep.Refusals[i].err(); entry.Err == nil {
			c.messages++
		}
	}
	return sqs.ResultOf(c.in)
}
