package adminapi

import (
	"context"
	"net/http"

	"catena/chain"
)

// This file has the part of the API that concerns backups of the masters.

// OpBackup returns a backup of the masters.
var OpBackup = declare[NoBody, BackupResponse](Route{Path: "/v1/backup"})

// OpGiveUp makes a restore of the masters stop waiting for some stores.
var OpGiveUp = declare[GiveUpRequest, GiveUpResponse](Route{Path: "/v1/restore/give-up"})

// Backups is the part of Cluster that concerns backups of the masters.
type Backups interface {
	// Backup returns the content of a backup file, whose passphrase is the root's secret key.
	Backup(context.Context) ([]byte, error)
	// GiveUp makes a restore stop waiting for some stores.
	GiveUp([]chain.StoreID) error
}

// BackupResponse is the response to POST /v1/backup.
type BackupResponse struct {
	// File is the content of the file. Its passphrase is the root's secret key.
	File []byte `json:"file"`
}

// Restore describes a restore of the masters that has not ended.
type Restore struct {
	Awaited []AwaitedStore `json:"awaited"`
	// Error is why the last attempt to start the masters failed.
	Error string `json:"error,omitempty"`
}

// AwaitedStore is a store whose answer a restore needs.
type AwaitedStore struct {
	Store string `json:"store"`
	// Node and Host are empty if they are unknown.
	Node string `json:"node,omitempty"`
	Host string `json:"host,omitempty"`
	// Chains counts the chains that have a replica on it.
	Chains int    `json:"chains"`
	Reason string `json:"reason"`
}

// GiveUpRequest is the body of POST /v1/restore/give-up.
type GiveUpRequest struct {
	Stores         []chain.StoreID `json:"stores"`
	AcceptDataLoss bool            `json:"accept_data_loss"`
}

// GiveUpResponse is the response to a GiveUpRequest.
type GiveUpResponse struct {
	Stores []chain.StoreID `json:"stores"`
}

func (a *API) backup(ctx context.Context, access string, body []byte) (any, error) {
	if len(body) > 0 {
		return nil, fail(http.StatusBadRequest, "bad_request", "%s accepts no body", OpBackup.Path)
	}
	file, err := a.cfg.Cluster.Backup(ctx)
	if err != nil {
		return nil, err
	}
	a.cfg.Log.Info("backup of the masters created", "bytes", len(file), "access_key", access)
	return BackupResponse{File: file}, nil
}

func (a *API) giveUp(_ context.Context, access string, body []byte) (any, error) {
	var in GiveUpRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	switch {
	case len(in.Stores) == 0:
		return nil, fail(http.StatusBadRequest, "bad_request", "stores is required")
	case !in.AcceptDataLoss:
		return nil, &Refusal{"writes that only these stores have are lost, even if they return: confirm with --i-accept-data-loss"}
	}
	if err := a.cfg.Cluster.GiveUp(in.Stores); err != nil {
		return nil, err
	}
	a.cfg.Log.Warn("the restore gives up stores; acknowledged writes may be lost", "stores", in.Stores, "access_key", access)
	return GiveUpResponse{Stores: in.Stores}, nil
}
