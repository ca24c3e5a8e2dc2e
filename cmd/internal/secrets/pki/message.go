package pki

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"catena/chain"
)

// joinProtocol is the stream protocol of a join: one joinRequest and one joinReply, each as JSON
// after its length in four bytes.
const joinProtocol = "catena-join/1"

const (
	maxRequest = 8 << 10
	// maxWelcome is the maximum size of a welcome. A forwarded reply with it fits in a message.
	maxWelcome = 13 << 20
	// maxReply allows for two rounds of base64.
	maxReply = 2 * maxWelcome
	// exchangeSize is the size of an X25519 public key.
	exchangeSize = 32
)

// application is what a joiner asks for. Without TLS it has only Roles.
type application struct {
	Roles  chain.Roles `json:"roles"`
	Claims []byte      `json:"claims,omitempty"`
	Key    []byte      `json:"key,omitempty"`
	// Exchange is an X25519 public key that the joiner uses only for this join.
	Exchange []byte `json:"exchange,omitempty"`
	// Previous is the certificate of a node that has joined before. It must be for Key.
	Previous []byte `json:"previous,omitempty"`
}

type joinRequest struct {
	// Application is an encoded application.
	Application []byte `json:"application"`
	// TokenProof is a MAC of Application under the token's secret.
	TokenProof []byte `json:"token_proof,omitempty"`
	// KeyProof is a signature of keyProofText by the joiner's key.
	KeyProof []byte `json:"key_proof,omitempty"`
}

func (r joinRequest) tokenProof(secret []byte) []byte {
	return mac(secret, "join request", r.Application)
}

// keyProofText has a prefix, because the same key signs TLS handshakes.
func (r joinRequest) keyProofText() []byte {
	return append([]byte("catena join request\x00"), r.Application...)
}

func newExchangeKey() *ecdh.PrivateKey {
	key, _ := ecdh.X25519().GenerateKey(rand.Reader) // never fails
	return key
}

// replyCipher returns the cipher for the grant that answers this request. The token's secret
// authenticates the grant. The exchange hides it from those who learn the token later.
func (r joinRequest) replyCipher(secret []byte, own *ecdh.PrivateKey, other []byte) (cipher.AEAD, error) {
	public, err := ecdh.X25519().NewPublicKey(other)
	if err != nil {
		return nil, err
	}
	shared, err := own.ECDH(public)
	if err != nil {
		return nil, err
	}
	block, _ := aes.NewCipher(mac(secret, "join reply", slices.Concat(shared, r.Application))) // the key has a valid size
	return cipher.NewGCMWithRandomNonce(block)
}

// openGrant decrypts joinReply.Grant with the joiner's exchange key.
func (r joinRequest) openGrant(secret []byte, own *ecdh.PrivateKey, sealed []byte) ([]byte, error) {
	if len(sealed) < exchangeSize {
		return nil, io.ErrUnexpectedEOF
	}
	aead, err := r.replyCipher(secret, own, sealed[:exchangeSize])
	if err != nil {
		return nil, err
	}
	return aead.Open(nil, nil, sealed[exchangeSize:], nil)
}

// grant admits a node.
type grant struct {
	Cluster     chain.ClusterID `json:"cluster"`
	Node        chain.NodeID    `json:"node"`
	Certificate []byte          `json:"certificate,omitempty"`
	CA          []byte          `json:"ca,omitempty"`
	Welcome     []byte          `json:"welcome"`
}

// joinReply has either a grant or an error.
type joinReply struct {
	// Grant is an encoded grant. Unless the cluster is insecure, it is encrypted and follows the
	// issuer's X25519 public key.
	Grant []byte `json:"grant,omitempty"`
	Error string `json:"error,omitempty"`
	// Refusal is a key of refusals. It is empty if another attempt may succeed.
	Refusal string `json:"refusal,omitempty"`
}

// ErrRefused is returned by Join for an invalid request, unless the token is at fault.
var ErrRefused = errors.New("the cluster refused the node")

// refusals returns the errors that a retry cannot cure, by their names on the wire.
func refusals() map[string]error {
	return map[string]error{"expired": ErrTokenExpired, "foreign": ErrTokenForeign, "roles": ErrTokenRoles, "invalid": ErrRefused}
}

// refusalName returns the key of err in refusals, or "" if it has none.
func refusalName(err error) string { return nameOf(refusals(), err) }

func nameOf(kinds map[string]error, err error) string {
	for name, kind := range kinds {
		if errors.Is(err, kind) {
			return name
		}
	}
	return ""
}

// replyError is the error in a joinReply.
type replyError struct {
	text string
	kind error // nil if another attempt may succeed
}

func (e replyError) Error() string { return e.text }
func (e replyError) Unwrap() error { return e.kind }

func (r joinReply) err() error {
	if r.Error == "" {
		return nil
	}
	return replyError{r.Error, refusals()[r.Refusal]}
}

func writeFrame(w io.Writer, body []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	return err
}

func readFrame(r io.Reader, limit uint32) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > limit {
		return nil, fmt.Errorf("message has %d bytes, maximum is %d", size, limit)
	}
	body := make([]byte, size)
	_, err := io.ReadFull(r, body)
	return body, err
}
