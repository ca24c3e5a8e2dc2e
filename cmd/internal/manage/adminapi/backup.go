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
	// File is the content of the [backup file](cmd/internal/node/backup/FORMAT.md), in base64. Its passphrase is the secret key of the admin
	// credentials. `catena backup --passphrase-file` encrypts it again, so that passphrase never reaches the server.
	File []byte `json:"file"`
}

// Restore describes a restore of the masters that has not ended.
type Restore struct {
	Awaited []AwaitedStore `json:"awaited"`         // the stores that must answer before the restored masters start
	Error   string         `json:"error,omitempty"` // why the last attempt to start them failed; the node retries
}

// AwaitedStore is a store whose answer a restore needs.
type AwaitedStore struct {
	Store  string `json:"store"`          // the store's id
	Node   string `json:"node,omitempty"` // the id of its node
	Host   string `json:"host,omitempty"` // its host
	Chains int    `json:"chains"`         // the number of chains whose newest known configuration names it
	Reason string `json:"reason"`         // why it has not answered, for people
}

// GiveUpRequest is the body of POST /v1/restore/give-up. Only the node that is restoring the masters accepts it. That node forgets the request
// if it restarts before the restore has ended.
type GiveUpRequest struct {
	Stores         []chain.StoreID `json:"stores"`           // the ids of awaited stores that are lost for good
	AcceptDataLoss bool            `json:"accept_data_loss"` // must be true: writes that only these stores have are lost
}

// Validate returns an error if the request is malformed or not confirmed.
func (r GiveUpRequest) Validate() error {
	switch {
	case len(r.Stores) == 0:
		return errors.New("stores is required")
	case !r.AcceptDataLoss:
		return &Refusal{Reason: "writes that only these stores have are lost, even if they return: confirm with --i-accept-data-loss"}
	}
	return nil
}

// GiveUpResponse is the response to a GiveUpRequest.
type GiveUpResponse struct {
	Stores []chain.StoreID `json:"stores"` // the ids of the stores that were given up
}
