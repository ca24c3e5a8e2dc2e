package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/protocol"
)

// The client returns these errors, and those of package imports.
var (
	// ErrNotCatena means that the server is another S3 service, or a release without replicas.
	ErrNotCatena = errors.New("the server is not a Catena that accepts replicas")
	ErrDenied    = imports.ErrNotReplicator
	ErrPromoted  = imports.ErrPromoted
	ErrBehind    = imports.ErrBehind
)

// maxReply bounds the memory that another site can make this one use.
const maxReply = 64 << 20

// Client calls another Catena. Its keys must be allowed catena:Replicate.
type Client struct{ target *imports.Client }

// NewClient returns a client for the URL of an S3 API.
func NewClient(endpoint, accessKey, secretKey string, transport http.RoundTripper) *Client {
	return &Client{&imports.Client{Endpoint: endpoint, AccessKey: accessKey, SecretKey: secretKey, Transport: transport, IsReplication: true}}
}

// authErrorCodes has the codes with which any S3 service can refuse a request before it looks at the operation. It is read-only.
var authErrorCodes = []string{"InvalidAccessKeyId", "SignatureDoesNotMatch", "RequestTimeTooSkewed"}

// Probe asks what the server is. It changes nothing.
func (c *Client) Probe(ctx context.Context) (Peer, error) {
	reply, err := c.Call(ctx, OpProbe, Call{})
	code := imports.CodeOf(err)
	isCatena := errors.Is(err, ErrDenied) || errors.Is(err, ErrPromoted)
	if code != "" && !isCatena && !errors.Is(err, imports.ErrRetry) && !slices.Contains(authErrorCodes, code) {
		return Peer{}, fmt.Errorf("%w (%s)", ErrNotCatena, code)
	}
	return reply.Peer, err
}

// Check returns the error that Open would, and changes nothing.
func (c *Client) Check(ctx context.Context, b Bucket) error {
	_, err := c.Call(ctx, OpCheck, Call{Bucket: b})
	return err
}

// Open returns the run of a replica, which is the same for all callers. It creates the bucket or takes an empty one, and sets its
// versioning and object lock. A standby learns of both from its catalog, and returns ErrBehind until then.
func (c *Client) Open(ctx context.Context, b Bucket) (*imports.Run, error) {
	reply, err := c.Call(ctx, OpOpen, Call{Bucket: b})
	if err != nil {
		return nil, err
	}
	return c.join(b, &reply), nil
}

func (c *Client) join(b Bucket, opened *Reply) *imports.Run {
	return c.target.Join(b.Name, opened.Run, opened.SignBodies)
}

// List returns a page of a replica, in the order of keys and newest first. A page may be empty. next is zero after the last one.
func (c *Client) List(ctx context.Context, bucket, prefix string, after protocol.Cursor, findsLost bool) (page []imports.Version, next protocol.Cursor, err error) {
	return c.list(ctx, Call{Bucket: Bucket{Name: bucket}, Prefix: prefix, After: after, FindsLost: findsLost})
}

func (c *Client) list(ctx context.Context, call Call) ([]imports.Version, protocol.Cursor, error) {
	reply, err := c.Call(ctx, OpList, call)
	for i := range reply.Versions {
		reply.Versions[i].IsLost = slices.Contains(reply.Lost, i)
	}
	return reply.Versions, reply.Next, err
}

// ListKey returns the versions of one key, newest first. It finds those that are lost.
func (c *Client) ListKey(ctx context.Context, bucket, key string) (all []imports.Version, err error) {
	for call := (Call{Bucket: Bucket{Name: bucket}, Key: key, FindsLost: true}); ; {
		page, next, err := c.list(ctx, call)
		if err != nil {
			return nil, err
		}
		all, call.After = append(all, page...), next
		if call.After == (protocol.Cursor{}) {
			return all, nil
		}
	}
}

// Get returns the bytes of a version of a replica.
func (c *Client) Get(ctx context.Context, bucket, key, id string) (io.ReadCloser, error) {
	return c.post(ctx, OpGet, Call{Bucket: Bucket{Name: bucket}, Key: key, Version: id})
}

// Call sends any operation but OpGet.
func (c *Client) Call(ctx context.Context, op Op, call Call) (reply Reply, err error) {
	body, err := c.post(ctx, op, call)
	if err != nil {
		return reply, err
	}
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, maxReply))
	if err != nil {
		return reply, fmt.Errorf("%w: read the reply: %w", imports.ErrRetry, err)
	}
	if json.Unmarshal(text, &reply) != nil || reply.Peer.Site == "" {
		return Reply{}, ErrNotCatena
	}
	return reply, nil
}

func (c *Client) post(ctx context.Context, op Op, call Call) (io.ReadCloser, error) {
	body, err := json.Marshal(call)
	if err != nil {
		return nil, err
	}
	return c.target.Post(ctx, CallTarget+string(op), body)
}
