package adminapi

import (
	"errors"

	"catena/chain"
)

// OpBackup returns a backup of the masters.
var OpBackup = declare[NoBody, BackupResponse](Route{Path: "/v1/backup"})

// OpGiveUp makes a restore of the masters stop waiting for some stores.
var OpGiveUp = declare[GiveUpRequest, GiveUpResponse](Route{Path: "/v1/restore/give-up"})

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

// Validate returns an error if the request is malformed or not confirmed.
func (r GiveUpRequest) Validate() error {
	switch {
	case len(r.Stores) == 0:
		return errors.New("stores is required")
	case !r.AcceptDataLoss:
		return &Refusal{"writes that only these stores have are lost, even if they return: confirm with --i-accept-data-loss"}
	}
	return nil
}

// GiveUpResponse is the response to a GiveUpRequest.
type GiveUpResponse struct {
	Stores []chain.StoreID `json:"stores"`
}
