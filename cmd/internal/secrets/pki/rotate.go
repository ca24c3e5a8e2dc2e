package pki

import (
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"time"

	"catena/chain"
	"catena/chain/transport"
)

// rotateOnDemand replaces the node's key for each signal from Config.Rotate, until ctx ends. It retries until that succeeds.
func (k *Keeper) rotateOnDemand(ctx context.Context) {
	var retry <-chan time.Time // nil unless the last attempt has failed
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.cfg.Rotate:
		case <-retry:
		}
		retry = nil
		k.turn <- struct{}{}
		err := k.rotate(ctx)
		<-k.turn
		if err != nil {
			k.cfg.Logger.Warn("cannot replace the node's key and certificate; retrying every minute", "err", err)
			retry = time.After(renewInterval)
		}
	}
}

// rotate replaces the node's key and certificate. The caller holds turn. Both keys are valid until converge
// has recorded the new one, so a crash at any point does no harm. Below chain.FeatureSecrets, the old key stays valid.
func (k *Keeper) rotate(ctx context.Context) error {
	creds, key := k.cfg.Credentials, newKey()
	id, request := subject{creds.current.Load().identity, publicKey(key), 0}, []byte(publicKey(key))
	switch m := k.cfg.Map(); {
	case m == nil: // the masters may have recorded the present key, and would refuse an unannounced one for good
		return errors.New("this node has no map yet")
	case m.Feature >= chain.FeatureSecrets:
		report := k.report(m)
		report.NextKey, id.generation = keyDigest(id.key), report.Generation+1
		if err := k.record(ctx, report); err != nil {
			return err
		}
		request = binary.BigEndian.AppendUint64(request, id.generation)
	}
	accept := func(cert []byte) error { return creds.setPair(key, cert) }
	if err := k.obtain(ctx, id, serviceRotate, request, accept); err != nil {
		return err
	}
	if err := creds.save(); err != nil {
		return err
	}
	k.cfg.Logger.Info("node key and certificate replaced", "expiry", creds.Expiry())
	return nil
}

// answerRotate issues a certificate for a new key. Its node id and roles are those that the transport has authenticated.
func (k *Keeper) answerRotate(_ context.Context, peer transport.Peer, request []byte) ([]byte, error) {
	ca, err := k.cfg.Credentials.issuer()
	if err != nil {
		return nil, err
	}
	var generation uint64
	if len(request) == ed25519.PublicKeySize+8 {
		request, generation = request[:ed25519.PublicKeySize], binary.BigEndian.Uint64(request[ed25519.PublicKeySize:])
	}
	if len(request) != ed25519.PublicKeySize {
		return nil, errors.New("malformed request")
	}
	if err := k.checkNotRemoved(peer.Node); err != nil {
		return nil, err
	}
	// A certificate with a high generation would outlive the next replacement of the key.
	if n := k.cfg.Credentials.view.Load().Node(peer.Node); generation > 0 && (n == nil || generation > n.Trust.Generation+1) {
		return nil, errors.New("the masters have not recorded the previous key")
	}
	return ca.issueReply(subject{identity{k.cfg.Cluster, peer}, request, generation})
}
