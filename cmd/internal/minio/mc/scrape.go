package mc

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/edge/head"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

const (
	metricsV1 = "/minio/prometheus/metrics"
	metricsV2 = "/minio/v2/metrics/"
	metricsV3 = "/minio/metrics/v3"

	// factsAge is how long scrapes share their facts. It bounds the work that anonymous ones can cause.
	factsAge = 2 * time.Second
	// factsTime is less than the default timeout of a scrape.
	factsTime = 8 * time.Second
)

func isMetricsPath(path string) bool {
	return path == metricsV1 || strings.HasPrefix(path, metricsV2) || strings.HasPrefix(path+"/", metricsV3+"/")
}

// isScrape tells scrapes from requests for a bucket named minio. Those have a signature or a query.
func isScrape(h *head.Head) bool {
	path, rawQuery, _ := strings.Cut(h.Target, "?")
	if h.Method != http.MethodGet || !isMetricsPath(path) {
		return false
	}
	_, hasToken := edge.BearerToken(h.Fields)
	return hasToken || rawQuery == "" && !h.Fields.Has("authorization")
}

// admitScrape authenticates and authorizes a scrape.
func (a *adapter) admitScrape(ctx context.Context, req *edge.Request) (edge.Permit, error) {
	p := &permit{log: a.audit}
	if a.PublicMetrics {
		return p, nil
	}
	token, hasToken := edge.BearerToken(req.Header)
	if !hasToken {
		return p, inStatusLine(failure(http.StatusForbidden, s3err.AccessDenied,
			"The metrics need the token of `mc admin prometheus generate`, or MINIO_PROMETHEUS_AUTH_TYPE=public at the server."))
	}
	var principal sigv4.Principal
	err := req.VerifyToken(func(keys sigv4.CredentialStore) (err error) {
		principal, err = verifyToken(token, keys, time.Now())
		return err
	})
	if err != nil {
		return p, inStatusLine(err)
	}
	c := &call{adapter: a, permit: p, ctx: ctx, req: req, principal: principal, actions: []string{"admin:Prometheus"}}
	err = c.require(access.ViewCluster, "*")
	if s3err.Is(err, s3err.AccessDenied) {
		err = failure(http.StatusForbidden, s3err.AccessDenied, "The key of the token needs admin:Prometheus or catena:ViewCluster.")
	}
	return p, inStatusLine(err)
}

// inStatusLine repeats the message of an error where Prometheus and mc show it. Both ignore the body.
func inStatusLine(err error) error {
	if err == nil {
		return nil
	}
	shown := *s3err.From(err)
	shown.Repeat = s3err.InStatusLine
	return &shown
}

// errBadToken does not tell whether the key exists.
var errBadToken = failure(http.StatusForbidden, s3err.AccessDenied,
	"The token is invalid or has expired, or its key no longer works. Get another from `mc admin prometheus generate`.")

// verifyToken returns the sender of a token. mc signs such a JWT with the secret of the access key that is its subject.
func verifyToken(text string, keys sigv4.CredentialStore, now time.Time) (sigv4.Principal, error) {
	token, err := jwt.ParseSigned(text, []jose.SignatureAlgorithm{jose.HS512})
	if err != nil {
		return sigv4.Principal{}, errBadToken
	}
	var claims jwt.Claims
	if token.UnsafeClaimsWithoutVerification(&claims) != nil {
		return sigv4.Principal{}, errBadToken
	}
	credential, err := keys.Lookup(claims.Subject, "")
	if s3err.Is(err, s3err.ServiceUnavailable) {
		return sigv4.Principal{}, err
	}
	if err != nil || credential.SecretKey == "" {
		return sigv4.Principal{}, errBadToken
	}
	// The library refuses a key below 64 bytes. HMAC pads its key with zeros, so these change nothing.
	key := make([]byte, max(len(credential.SecretKey), 64))
	copy(key, credential.SecretKey)
	err = errors.Join(token.Claims(key), claims.Validate(jwt.Expected{Issuer: "prometheus", Time: now}))
	if err != nil || claims.Expiry == nil {
		return sigv4.Principal{}, errBadToken
	}
	return credential.Principal, nil
}

func (a *adapter) serveScrape(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	groups := groupsAt(req.Path)
	if len(groups) == 0 || len(req.Query) > 0 {
		return nil, inStatusLine(notSupported("these metrics",
			"It has v2, and cluster and system of v3, without parameters. All of its own are at /metrics of `catena server --admin`."))
	}
	f, err := a.recentFacts(ctx)
	if err != nil {
		return nil, inStatusLine(err)
	}
	body, err := f.render(req.Path, groups)
	if err != nil {
		return nil, err
	}
	return (&edge.Response{Body: body}).Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8"), nil
}

// facts is what the metrics are made of. It is immutable.
type facts struct {
	at                    time.Time
	status                adminapi.Status
	buckets               []bucketTally
	statusErr, bucketsErr error
	writeErr              error
}

func (a *adapter) recentFacts(ctx context.Context) (*facts, error) {
	release, err := a.scrapes.Turn(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	if a.facts == nil || time.Since(a.facts.at) >= factsAge {
		a.facts = a.gatherFacts()
	}
	if a.facts.statusErr != nil {
		return nil, s3err.NewMessage(s3err.ServiceUnavailable, "The state of the cluster is unknown. See `catena status`.").WithCause(a.facts.statusErr)
	}
	return a.facts, nil
}

// gatherFacts has a context of its own, because other scrapes get its result. Its parts run at once, because each is slow after a loss.
func (a *adapter) gatherFacts() *facts {
	ctx, cancel := context.WithTimeout(context.Background(), factsTime)
	defer cancel()
	f := &facts{}
	var wg sync.WaitGroup
	wg.Go(func() { f.buckets, f.bucketsErr = a.measureAll(ctx) })
	wg.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, factsTime/2)
		defer cancel()
		f.writeErr = a.health.Write(ctx)
	})
	f.status, f.statusErr = a.Cluster.Status(ctx)
	wg.Wait()
	f.at = time.Now()
	return f
}
