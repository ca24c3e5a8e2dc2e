package pki

import (
	"context"
	"crypto/ed25519"
	"errors"
	"time"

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
		if err := k.rotate(ctx); err != nil {
			k.cfg.Logger.Warn("cannot replace the node's key and certificate; retrying every minute", "err", err)
			retry = time.After(renewInterval)
		}
	}
}

// rotate replaces the node's key and certificate. Open connections stay. The old pair remains valid, so a crash before
// the new one is stored does no harm.
func (k *Keeper) rotate(ctx context.Context) error {
	creds, key := k.cfg.Credentials, newKey()
	accept := func(cert []byte) error { return creds.setPair(key, cert) }
	if err := k.obtain(ctx, serviceRotate, k.answerRotate, publicKey(key), accept); err != nil {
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
	ca := k.cfg.Credentials.current.Load().ca
	if ca.key == nil {
		return nil, ErrNoCAKey
	}
	if len(request) != ed25519.PublicKeySize {
		return nil, errors.New("malformed request")
	}
	if err := k.checkNotRemoved(peer.Node); err != nil {
		return nil, err
	}
	cert, err := ca.issue(identity{k.cfg.Cluster, peer}, request, time.Now())
	if err != nil {
		return nil, err
	}
	return cert.Raw, nil
}
