package standby

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/minio/sealed"
	"catena/cmd/internal/replicate/health"
	"catena/cmd/internal/replicate/replica"
	"catena/s3api"
	"catena/s3api/access"
	"catena/s3api/audit"
	"catena/s3api/edge"
	"catena/s3api/edge/head"
	"catena/s3api/iam"
	"catena/s3api/policy"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// This file serves the calls of another site (package replica) on the S3 port. It authorizes and dispatches them, and handles those
// with which a source sends its catalog and its progress to its standby. replicacalls.go has the calls about one bucket.
//
// The catalog has all that a standby gets besides versions. The source asks for the digests of its items, sends those that differ,
// and then asks to apply it.

// Attach adds the calls of package replica to a server that already serves imports. It also makes a read-only site refuse writes.
func (s *Service) Attach(inner edge.Config) edge.Config {
	outer := inner
	outer.IsExtension = func(h *head.Head) bool {
		return isCall(h.Method, h.Target) || inner.IsExtension != nil && inner.IsExtension(h)
	}
	outer.Authorize = func(ctx context.Context, req *edge.Request) (edge.Permit, error) {
		if isCallRequest(req) {
			return s.authorizeCall(ctx, req, inner.RequireSignedPayload && !req.TLS)
		}
		permit, err := inner.Authorize(ctx, req)
		if err == nil {
			err = s.checkWrite(ctx, req)
		}
		return permit, err
	}
	outer.Handler = func(ctx context.Context, req *edge.Request) (*edge.Response, error) {
		if c, ok := req.Permit.(*call); ok {
			return c.serve(ctx)
		}
		if isRepair(req) {
			return s.repair(ctx, req)
		}
		return inner.Handler(ctx, req)
	}
	return outer
}

func isCall(method, target string) bool {
	return method == http.MethodPost && strings.HasPrefix(target, replica.CallTarget)
}

func isCallRequest(req *edge.Request) bool {
	return req.Op == route.Extension && isCall(req.Method, req.RawPath+"?"+req.RawQuery)
}

// checkWrite refuses a client's write at a read-only site. The directory refuses changes of identities itself. Tablets refuse those
// of objects, so a stale cache is harmless for them. Only changes of buckets need the latest state.
func (s *Service) checkWrite(ctx context.Context, req *edge.Request) error {
	isImport := req.Header.Has(protocol.RunHeader) && req.Header.Has(protocol.ReplicaHeader)
	if req.Method == http.MethodGet || req.Method == http.MethodHead || req.Op == route.QueryAPI || req.Op == route.Extension || isImport {
		return nil
	}
	site := s.cfg.Directory.Site()
	changesObjects := req.Key != "" || req.Op == route.DeleteObjects || req.Op == route.PostObject
	if !site.IsReadOnly && (changesObjects || !s.cfg.Allowed()) {
		return nil
	}
	snapshot, err := s.cfg.Directory.Latest(ctx)
	if err != nil {
		return err
	}
	return snapshot.Site().CheckWrite()
}

// operations has the handler of each operation. The map is read-only.
var operations = map[replica.Op]struct {
	needsPairing, needsBucket bool
	serve                     func(*call, context.Context) error
}{
	replica.OpProbe:     {serve: (*call).probe},
	replica.OpCheck:     {needsBucket: true, serve: (*call).check},
	replica.OpOpen:      {needsBucket: true, serve: (*call).openWithHealth},
	replica.OpList:      {needsBucket: true, serve: (*call).list},
	replica.OpGet:       {needsBucket: true, serve: (*call).get},
	replica.OpWriter:    {needsBucket: true, serve: (*call).readWriter},
	replica.OpSetWriter: {needsBucket: true, serve: (*call).setWriter},
	replica.OpDamage:    {needsBucket: true, serve: (*call).damage},
	replica.OpDigests:   {needsPairing: true, serve: (*call).digests},
	replica.OpUpdate:    {needsPairing: true, serve: (*call).update},
	replica.OpApply:     {needsPairing: true, serve: (*call).apply},
	replica.OpProgress:  {needsPairing: true, serve: (*call).progress},
}

// call is an operation that is being served. It is also the edge.Permit of its request.
type call struct {
	*Service
	replica.Call
	req      *edge.Request
	op       replica.Op
	caller   *iam.Identity
	decision policy.Decision
	// in is nil unless the caller is the source of this standby.
	in    *inbound
	reply replica.Reply
	// response replaces the reply, if it is set.
	response *edge.Response
}

// IsAllowed implements edge.Permit.
func (c *call) IsAllowed() bool { return c.decision.Effect == policy.Allow }

// Describe implements edge.Permit.
func (c *call) Describe(e *audit.Entry) {
	resource := "*"
	if route.ValidBucketName(c.Bucket.Name) == nil {
		resource = route.ARN(c.Bucket.Name, "")
	}
	e.Operation, e.Principal = "Replicate"+string(c.op), c.caller.Principal.ARN
	e.Verdict = audit.NewVerdict(string(access.Replicate), resource, c.decision)
}

func conflict(code s3err.Code, message string) error {
	return &s3err.Error{Code: code, Status: http.StatusConflict, Message: message}
}

func denied(message string) error {
	return &s3err.Error{Code: "ReplicationDenied", Status: http.StatusForbidden, Message: message}
}

func invalid(message string) error { return s3err.NewMessage(s3err.InvalidArgument, message) }

func errPromoted() error {
	return conflict("ReplicaPromoted", "The copy has been promoted, and accepts nothing more from its source.")
}

func errBehind(message string) error { return conflict("ReplicaBehind", message) }

func errOtherPosition() error {
	return errBehind("The progress report is about another state of the standby.")
}

func (s *Service) authorizeCall(ctx context.Context, req *edge.Request, signsBodies bool) (edge.Permit, error) {
	op := replica.Op(strings.TrimPrefix(req.RawPath+"?"+req.RawQuery, replica.CallTarget))
	switch {
	case operations[op].serve == nil:
		return nil, s3err.NewMessage(s3err.NotImplemented, "This server does not know the operation. Run the same release at both sites.")
	case req.Auth != sigv4.AuthHeader:
		return nil, denied("Replication needs a signature of version 4 in the Authorization header.")
	}
	caller, err := s.cfg.Directory.Identify(ctx, req.Principal)
	if err != nil {
		return nil, err
	}
	c := &call{Service: s, req: req, op: op, caller: caller, decision: s.cfg.Authorizer.DecideCluster(caller, access.Replicate, req)}
	c.reply.SignBodies = signsBodies
	if !c.IsAllowed() {
		return c, denied(caller.Principal.ARN + " is not authorized to perform " + string(access.Replicate) + ".")
	}
	if !s.cfg.Allowed() {
		return c, denied("The target accepts replicas once its operator has run `catena upgrade`.")
	}
	return c, nil
}

func (c *call) serve(ctx context.Context) (*edge.Response, error) {
	err := c.read()
	if err == nil {
		err = c.identify(ctx)
	}
	if err == nil {
		err = operations[c.op].serve(c, ctx)
	}
	switch {
	case errors.Is(err, errFenced): // report a promotion only if the record shows one, since it makes the source read-only
		cause := cmp.Or(c.checkPairing(ctx), errBehind("The standby has changed meanwhile. If this lasts, run `catena replicate pair` again."))
		return nil, s3api.BackendError(c.req, cause)
	case err != nil:
		return nil, s3api.BackendError(c.req, err)
	case c.response != nil:
		return c.response, nil
	}
	c.reply.Peer = replica.Peer{Site: c.cfg.Site, IsStandby: c.in != nil}
	body, err := json.Marshal(&c.reply)
	return (&edge.Response{Body: body}).Set("Content-Type", "application/json"), err
}

// maxText limits the keys, ids and names in a call.
const maxText = 1024

// read reads and checks the arguments.
func (c *call) read() error {
	body, err := io.ReadAll(c.req.Body)
	if err == nil {
		_, err = c.req.Body.Finish()
	}
	if err != nil {
		return err
	}
	if json.Unmarshal(body, &c.Call) != nil {
		return invalid("The call is malformed.")
	}
	longest := max(len(c.Bucket.Source), len(c.Prefix), len(c.Key), len(c.Version), len(c.After.Key), len(c.After.Version))
	if longest > maxText || head.HasControl(c.Bucket.Source) {
		return invalid("The source, key or position is invalid.")
	}
	if operations[c.op].needsBucket {
		return route.ValidBucketName(c.Bucket.Name)
	}
	return nil
}

// identify sets c.in if the caller is this standby's source. A standby serves no other caller, and the key of a pairing works only
// while that lasts.
func (c *call) identify(ctx context.Context) error {
	switch {
	case isPairingUser(c.caller.Entity):
		return c.checkPairing(ctx)
	case operations[c.op].needsPairing:
		return denied("Only the source of a standby can use this operation.")
	case c.cfg.Directory.Site().IsReadOnly:
		return denied("The target is a standby or has handed over, so it accepts no single replicas.")
	}
	return nil
}

// checkPairing reads the record of the standby, and returns an error unless the caller is still its source.
func (c *call) checkPairing(ctx context.Context) (err error) {
	if c.in, err = inboundRecord.read(ctx, c.records); err != nil {
		return err
	}
	switch {
	case c.in == nil || !slices.Contains(c.in.users(), c.caller.Entity.ID):
		return denied("The key belongs to no pairing. Run `catena replicate pair` again.")
	case c.in.State != adminapi.SiteStandby:
		return errPromoted()
	}
	return nil
}

// probe tells the source the standby's position, health and abilities. Another caller learns only which site this is.
func (c *call) probe(ctx context.Context) error {
	if c.in == nil {
		return nil
	}
	c.reply.Health = health.NewMessage(c.health.get(ctx), now())
	c.reply.TakesTargets, c.reply.TakesRenewals = c.requireSwitchLevel() == nil, true
	c.reply.Position.RecoveryID = c.recoveryID()
	if err := c.addRevision(ctx); err != nil {
		return err
	}
	kept, err := keptCountRecord.readIntact(ctx, c.records)
	if err != nil {
		return err
	}
	if kept != nil {
		c.reply.OnlyCopies = kept.OnlyCopies
	}
	last, err := reportRecord.readIntact(ctx, c.records)
	if last != nil && last.Pairing == c.in.Pairing {
		c.reply.Position.Reports = last.Number
	}
	return err
}

func (c *call) addRevision(ctx context.Context) error {
	revision, err := revisionRecord.readIntact(ctx, c.records)
	if revision != nil {
		c.reply.Revision = *revision
	}
	return err
}

func (c *call) digests(ctx context.Context) error {
	entries, err := c.catalogs.entriesAt(ctx, present)
	c.reply.Digests = digestsOf(entries)
	return err
}

// update adds the items that the source sends to the catalog log. They take effect only with apply.
func (c *call) update(ctx context.Context) error {
	credential, err := c.cfg.Directory.Lookup(c.req.Principal.AccessKey, "")
	if err != nil {
		return err
	}
	c.receiving.Lock() // opening can take much memory
	defer c.receiving.Unlock()
	text, err := sealed.Open(credential.SecretKey, c.Items)
	var items map[string][]byte
	if err != nil || json.Unmarshal(text, &items) != nil {
		return invalid("The items are malformed, or sealed with another secret.")
	}
	for name, item := range items {
		if !itemName.MatchString(name) || len(item) > maxItem {
			return invalid("An item has an invalid name, or is too large.")
		}
	}
	if err := c.catalogs.add(ctx, items); err != nil {
		return err
	}
	return revisionRecord.write(ctx, c.sourceRecords, new(rand.Text()))
}

// apply puts the latest catalog into effect if its digest equals the source's. Otherwise an item that has not arrived would count
// as deleted.
func (c *call) apply(ctx context.Context) error {
	c.receiving.Lock()
	defer c.receiving.Unlock()
	if err := c.addRevision(ctx); err != nil {
		return err
	}
	entries, err := c.catalogs.entriesAt(ctx, present)
	if err != nil {
		return err
	}
	if totalDigest(digestsOf(entries)) != c.Digest {
		return errBehind("The standby has another catalog.")
	}
	items, err := c.catalogs.openLatest(ctx, entries)
	if err != nil {
		return err
	}
	if err := c.openWindowIfDue(ctx); err != nil {
		return err
	}
	a := &applier{Service: c.Service, in: c.in}
	if err := a.recordUndoneChanges(ctx, items, c.Promoted); err != nil {
		return err
	}
	if err := a.apply(ctx, items); err != nil {
		return err
	}
	c.reply.Problems = a.problems
	if c.in.hasCatalog() {
		return nil
	}
	_, err = inboundRecord.update(ctx, c.records, func(in *inbound) (*inbound, error) {
		if in == nil || in.Pairing != c.in.Pairing || in.State != adminapi.SiteStandby {
			return nil, errFenced
		}
		if !in.hasCatalog() {
			in.RestorableSince = now()
		}
		return in, nil
	})
	return err
}

// progress stores a progress report. It checks for a promotion again after the write, so if it succeeds, any promotion sees the
// report.
func (c *call) progress(ctx context.Context) error {
	c.receiving.Lock()
	defer c.receiving.Unlock()
	p := c.Progress
	if p.After.RecoveryID != c.recoveryID() {
		return errOtherPosition()
	}
	if p.Health == nil && p.HasHandedOver && health.Readable(c.health.get(ctx), now()) == adminapi.ReadableNo { // release 0.4 does not ask
		return errBehind("The standby cannot read some of its objects, so the handover cannot end.")
	}
	// A source probes with a new key before it stores it, so only a progress report proves that it has the key.
	if err := c.revokeEarlierUsers(ctx); err != nil {
		return err
	}
	next := progressReport{
		Pairing: c.in.Pairing, Number: p.After.Reports + 1, RecoveryID: p.After.RecoveryID,
		Received: now(), CompleteUpTo: p.CompleteUpTo.UTC(), IsFinal: p.IsFinal, HasHandedOver: p.HasHandedOver, Except: p.Except,
		IsHeld: p.IsHeld, OnlyCopies: p.OnlyCopies, Health: p.Health.Receive(now()),
	}
	trimExceptions(next.Except)
	if p.IsRenewal {
		next.Number = p.After.Reports
	}
	if err := c.reports.add(ctx, next, p.IsRenewal); err != nil {
		return err
	}
	if err := c.closeWindow(ctx, next.copiedUpTo()); err != nil {
		return err
	}
	return c.checkPairing(ctx)
}
