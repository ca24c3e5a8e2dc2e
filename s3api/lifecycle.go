package s3api

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"time"

	"catena/chain/lifecycle"
	"catena/s3api/bucketsetting"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// transitionMinimumHeader has no effect, because no object below chain.LowestBound is moved. It is stored because Terraform waits until it reads it back.
const (
	transitionMinimumHeader  = "x-amz-transition-default-minimum-object-size"
	defaultTransitionMinimum = "all_storage_classes_128K"
)

// lifecycleRules serves the lifecycle rules of buckets. Its writes keep the cache for x-amz-expiration current.
type lifecycleRules struct {
	backend objects.Backend
	docs    *documents
	cache   ruleCache
}

func newLifecycleRules(cfg Config, docs *documents) *lifecycleRules {
	return &lifecycleRules{backend: cfg.Backend, docs: docs, cache: ruleCache{backend: cfg.Backend, now: cfg.Clock, turn: docs.turns.Turn}}
}

func (l *lifecycleRules) putLifecycle(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	config, err := l.parseLifecycle(ctx, req)
	if err != nil {
		return nil, err
	}
	put, err := bucketsetting.EncodeLifecycle(config)
	switch {
	case errors.Is(err, bucketsetting.ErrLargeLifecycle):
		return nil, s3err.NewMessage(s3err.MaxMessageLengthExceeded, "The rules take more than "+itoa(objects.MaxSetting)+" bytes when they are stored.")
	case err != nil: // the decoder has checked all but the IDs
		return nil, s3err.NewMessage(s3err.InvalidArgument, "Invalid "+err.Error()+".")
	}
	if err := l.setLifecycle(ctx, req, put, config.Rules); err != nil {
		return nil, err
	}
	return (&edge.Response{}).Set(transitionMinimumHeader, config.TransitionMinimum), nil
}

// parseLifecycle decodes the configuration in a request. Rules without an ID get a random one.
func (l *lifecycleRules) parseLifecycle(ctx context.Context, req *edge.Request) (*lifecycle.Config, error) {
	minimum := cmp.Or(req.Header.Get(transitionMinimumHeader), defaultTransitionMinimum)
	if minimum != defaultTransitionMinimum && minimum != "varies_by_storage_class" {
		return nil, s3err.InvalidArg(transitionMinimumHeader, minimum, "TransitionDefaultMinimumObjectSize must be "+defaultTransitionMinimum+" or varies_by_storage_class.")
	}
	config, err := decodeBody(ctx, l.docs, req, s3xml.DecodeLifecycle)
	if err != nil {
		return nil, err
	}
	config.TransitionMinimum = minimum
	for i := range config.Rules {
		if r := &config.Rules[i]; r.ID == "" {
			r.ID = rand.Text()
		}
	}
	return config, nil
}

func (l *lifecycleRules) deleteLifecycle(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	if err := l.setLifecycle(ctx, req, objects.PutSetting{Name: bucketsetting.Lifecycle.Stored}, nil); err != nil {
		return nil, err
	}
	return edge.NoContent(204), nil
}

// setLifecycle makes a write that stores rules, and puts them into the cache.
func (l *lifecycleRules) setLifecycle(ctx context.Context, req *edge.Request, put objects.PutSetting, rules []lifecycle.Rule) error {
	put.Bucket = req.Bucket
	if err := l.backend.PutSetting(ctx, put); err != nil {
		l.cache.forget(req.Bucket) // the outcome may be unknown
		return backendError(req, err)
	}
	l.cache.set(req.Bucket, rules, len(put.Value))
	return nil
}

// escapedSize is the most bytes of XML that a byte of a rule takes.
const escapedSize = len("&quot;")

func (l *lifecycleRules) getLifecycle(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	s, err := l.backend.Setting(ctx, req.Bucket, bucketsetting.Lifecycle.Stored)
	if err != nil {
		return nil, backendError(req, err)
	}
	if len(s.Value) == 0 {
		return notSet(req)
	}
	config, err := lifecycle.Decode(s.Value)
	if err != nil {
		return nil, backendError(req, err)
	}
	r, err := l.docs.listingXML(ctx, req, &s3xml.Lifecycle{Rules: config.Rules}, escapedSize*len(s.Value)+len(config.Rules)*entrySize)
	if err != nil {
		return nil, err
	}
	return r.Set(transitionMinimumHeader, cmp.Or(config.TransitionMinimum, defaultTransitionMinimum)), nil
}

// setExpiration adds x-amz-expiration if a rule expires an object, and returns r. A request with a version id gets no
// header, because that version may be noncurrent. The date counts real days, even if the worker uses a shortened day.
func (l *lifecycleRules) setExpiration(r *edge.Response, req *edge.Request, info *objects.Info) *edge.Response {
	if req.Version != (route.Version{}) {
		return r
	}
	rules := l.cache.get(req.Bucket)
	if len(rules) == 0 {
		return r
	}
	v := lifecycle.Version{Target: lifecycle.Current, Key: req.Key, Size: info.Size, Since: info.Modified.UnixMilli()}
	for _, t := range info.Meta.Tags {
		v.Tags = append(v.Tags, lifecycle.Tag(t))
	}
	if due, rule := lifecycle.Due(rules, &v, lifecycle.RealDay); rule != nil {
		date := time.UnixMilli(min(due, maxExpiryDate)).UTC().Format(http.TimeFormat)
		r.Set("x-amz-expiration", `expiry-date="`+date+`", rule-id="`+url.PathEscape(rule.ID)+`"`)
	}
	return r
}

// maxExpiryDate is 9999-12-31 in Unix milliseconds. Clients cannot parse a later year.
const maxExpiryDate = 253_402_214_400_000
