package edge

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"catena/s3api/audit"
	"catena/s3api/edge/head"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
	"catena/s3api/stage"
)

// Config configures a Server. Handler and Credentials are required.
type Config struct {
	Handler     Handler
	Credentials sigv4.CredentialStore
	// Authorize decides whether the principal may execute the operation. It is called after the
	// signature check and before the handler. The default refuses anonymous requests.
	Authorize func(ctx context.Context, req *Request) (Permit, error)
	// ReloadKeys is called once before a request is refused because its key is unknown or Credentials is unavailable. It reports
	// whether Credentials is now up to date. It is optional.
	ReloadKeys func(ctx context.Context) bool
	// IsExtension reports whether a request has the operation route.Extension. It is optional.
	IsExtension func(*head.Head) bool
	// HasQueues routes the calls of SQS to Handler, as route.QueueAPI.
	HasQueues bool
	// IsQueryRead reports whether an action of route.QueryAPI only reads. Such calls wait for memory like listings. The
	// others do not, so a flood of reads cannot delay a revocation. It is optional.
	IsQueryRead func(action string) bool
	Audit       *audit.Log // optional
	// TraceKey returns what Audit may record about a claim. Without it, only authenticated keys are recorded.
	TraceKey func(sigv4.Claim) audit.Credential

	Logger   *slog.Logger     // optional
	Observer Observer         // optional
	Tracer   Tracer           // optional
	Now      func() time.Time // defaults to time.Now

	// Health answers the health paths. Without it, there are none.
	Health *Health

	// CORS has the rules for requests with an Origin. Without it, no bucket has any.
	CORS CORSSource
	// CORSOrigins may send any request that is not for a bucket with rules: see cors.AllowOrigins.
	CORSOrigins []string
	// CORSTurn limits how many requests compare themselves with costly rules at once. It is optional.
	CORSTurn stage.Turn

	// Domains are the base domains for virtual-host style. localhost is always included: names
	// below it resolve to this machine (RFC 6761), and SDKs use them for http://localhost.
	Domains []string
	// TrustedProxies are the peers whose X-Forwarded-For, -Proto and -Host headers are used.
	TrustedProxies []netip.Prefix
	// Region is sent as x-amz-bucket-region. Default us-east-1.
	Region string
	// RequireSignedPayload refuses UNSIGNED-PAYLOAD over plain HTTP.
	RequireSignedPayload bool
	// RefuseSigV2 refuses Signature Version 2.
	RefuseSigV2 bool
	// ServerName is the Server header. Default "Catena".
	ServerName string

	Head head.Limits
	// MaxObjectSize is the maximum body size of PutObject and UploadPart. Default 5 GiB.
	MaxObjectSize int64
	// MaxXMLBody is the maximum body size of all other operations. Default 4 MiB.
	MaxXMLBody int64
	// DocumentMemory is the memory for XML documents in requests. There is as much again for the bodies of
	// CompleteMultipartUpload, and for responses that the client has not read yet. The clients of one network
	// can use half of each. The responses to DeleteObjects have half as much.
	// When it is full, a request replaces one of a slow client, or one that has waited for its client
	// for 2 s in total. Otherwise it waits up to DocumentWait and then gets 503 SlowDown. Listings
	// that are being built use up to 32 MB in addition. Defaults 32 MiB and 10 s.
	DocumentMemory int64
	DocumentWait   time.Duration
	// MaxDrain is how much of an unread body is read to keep the connection. Default 64 KiB.
	MaxDrain int64

	// MaxConns is the maximum number of open connections. Above it, a new connection replaces an
	// idle one. Default 8192.
	MaxConns int
	// MaxRequests is the maximum number of requests in progress. It is limited to half of
	// MaxConns, and the clients of one network can use 7 of 8. Above it, a request replaces a slow
	// one, or waits up to QueueWait for a free slot and then gets 503 SlowDown. After 250 ms, it
	// replaces a request of the network with the most requests, unless its own network has about as
	// many. Defaults 1024 and 500 ms.
	MaxRequests int
	QueueWait   time.Duration

	// HeadTimeout is the timeout for a TLS handshake and a complete head. Default 10 s.
	HeadTimeout time.Duration
	// IdleTimeout is how long a connection may be idle between requests. Default 60 s.
	IdleTimeout time.Duration
	// BodyTimeout is how long a body may stall. Default 60 s.
	BodyTimeout time.Duration
	// WriteTimeout is the timeout for writing up to 64 KiB, and for the client to receive what the
	// kernel has buffered at the end of a response. The default of 3 minutes suits a mobile
	// connection of 2 KiB/s that stalls now and then. The last 16 KiB before a connection closes get at
	// most 30 s.
	WriteTimeout time.Duration
	// MinBodyRate is the minimum average rate of a body after the first minute, in bytes per
	// second. Default 1024. A negative value disables the check.
	MinBodyRate int64
	// LingerTimeout is how long the server keeps reading after it has closed its side of a
	// connection with unread input. Otherwise the client would get a reset instead of the
	// response. Default 5 s.
	LingerTimeout time.Duration
}

// WithDefaults returns the configuration with defaults for its zero fields.
func (c Config) WithDefaults() Config {
	if c.Authorize == nil {
		c.Authorize = DenyAnonymous
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Observer == nil {
		c.Observer = noObserver{}
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if !slices.Contains(c.Domains, "localhost") {
		c.Domains = append(slices.Clone(c.Domains), "localhost")
	}
	c.Region = cmp.Or(c.Region, "us-east-1")
	c.ServerName = cmp.Or(c.ServerName, "Catena")
	c.Head = c.Head.WithDefaults()
	c.MaxObjectSize = cmp.Or(c.MaxObjectSize, 5<<30)
	c.MaxXMLBody = cmp.Or(c.MaxXMLBody, 4<<20)
	c.DocumentMemory = cmp.Or(c.DocumentMemory, 32<<20)
	c.DocumentWait = cmp.Or(c.DocumentWait, 10*time.Second)
	c.MaxDrain = cmp.Or(c.MaxDrain, 64<<10)
	c.MaxConns = cmp.Or(c.MaxConns, 8192)
	c.MaxRequests = cmp.Or(c.MaxRequests, 1024)
	c.QueueWait = cmp.Or(c.QueueWait, 500*time.Millisecond)
	c.HeadTimeout = cmp.Or(c.HeadTimeout, 10*time.Second)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, 60*time.Second)
	c.BodyTimeout = cmp.Or(c.BodyTimeout, 60*time.Second)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, 3*time.Minute)
	c.MinBodyRate = cmp.Or(c.MinBodyRate, 1024)
	c.LingerTimeout = cmp.Or(c.LingerTimeout, 5*time.Second)
	return c
}

// Validate returns all errors in a configuration that already has its defaults, joined.
func (c Config) Validate() error {
	var errs []error
	must := func(ok bool, msg string) {
		if !ok {
			errs = append(errs, errors.New("edge: "+msg))
		}
	}
	must(c.Handler != nil, "Handler is missing")
	must(c.Credentials != nil, "Credentials is missing")
	for _, d := range c.Domains {
		must(d != "" && d == strings.ToLower(d) && !strings.ContainsAny(d, "/:* "),
			"domain "+d+" must be a lower-case host name without port")
	}
	must(c.MaxObjectSize >= 0 && c.MaxXMLBody >= 0 && c.MaxDrain >= 0, "size limits must not be negative")
	must(c.DocumentMemory >= 2*smallDocument && c.DocumentWait >= 0, "DocumentMemory must be at least 128 KiB, and DocumentWait not negative")
	must(c.MaxConns >= 0 && c.MaxRequests >= 0, "connection limits must not be negative")
	must(c.HeadTimeout >= 0 && c.IdleTimeout >= 0 && c.BodyTimeout >= 0 && c.WriteTimeout >= 0 &&
		c.LingerTimeout >= 0 && c.QueueWait >= 0, "timeouts must not be negative")
	return errors.Join(errs...)
}

// DenyAnonymous is the authorization for a store without policies. A requester with a key may do
// everything, and anonymous ones nothing. The response does not depend on whether the resource
// exists.
func DenyAnonymous(_ context.Context, req *Request) (Permit, error) {
	if req.Principal.Anonymous {
		return nil, s3err.New(s3err.AccessDenied)
	}
	return nil, nil
}

// Observer receives events for metrics. Its methods must be safe for concurrent use.
type Observer interface {
	// RequestStarted is called when a head is complete or was refused.
	RequestStarted()
	// RequestDone is called after the response was written, or writing it failed.
	RequestDone(ev Event)
	// ConnOpened and ConnClosed count connections.
	ConnOpened()
	ConnClosed()
	// Overloaded is called when a client is refused or disconnected because of overload.
	Overloaded(o Overload)
}

// Event describes a finished request.
type Event struct {
	RequestID string
	Op        route.Operation // None if the route is unknown
	Status    int
	Code      string // S3 error code, "" for success
	// Received and Sent are the bytes of the bodies as transferred.
	Received, Sent int64
	// FirstByte is the time from the complete head to the start of the response, Total to its end. Neither includes Request.Idle.
	FirstByte, Total time.Duration
	// Stages has the parts of Total.
	Stages stage.Times
	// Abort is set if the client did not get the whole response. Status and Code are those with which it began.
	Abort Abort
	// AbortCode is the S3 error code of an AbortServer.
	AbortCode string
	// Via is like that of audit.Entry.
	Via string
}

type noObserver struct{}

func (noObserver) RequestStarted()     {}
func (noObserver) RequestDone(Event)   {}
func (noObserver) ConnOpened()         {}
func (noObserver) ConnClosed()         {}
func (noObserver) Overloaded(Overload) {}
