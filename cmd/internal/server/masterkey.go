package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"catena/chain"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/secrets/keys"
)

// This file protects the master key of a cluster that has only one node.

const lostKeysAdvice = "the file has the cluster secret, which decrypts the secret keys of all users and accounts\n" +
	"to get it back, copy the file keys from another directory of this cluster, even an old one, or run `catena recover --backup FILE DIR...`\n" +
	"if it is lost for good, start once with --new-cluster-secret: " + keys.MasterKeyLoss

const firstAccountLoss = "this release has not served from these directories yet, so a new cluster secret also changes the id of the first account: " +
	"its root can use the existing buckets by name, but ListBuckets omits them"

// loadOwnKeys returns the keys of a node without peers. It replaces a lost master key only if acceptLoss is set.
func loadOwnKeys(log *slog.Logger, set *datadir.Set, node keys.Node, given keys.Pair, acceptLoss bool) (keys.Decision, error) {
	k, err := keys.Load(node, set.FS(), set.Dirs(), given, set.Plan().Fresh)
	if !errors.Is(err, keys.ErrNoKeys) {
		return k, err
	}
	if node.FirstAccount == "" {
		log.Warn(firstAccountLoss)
	}
	if !acceptLoss {
		return k, fmt.Errorf("%w\n%s", err, lostKeysAdvice)
	}
	made := keys.NewReplacement(node, given)
	if set.Record().FeatureLevel() >= chain.FeatureEncryption {
		if made, err = made.Seal(context.Background(), node.Root); err != nil {
			return k, err
		}
	}
	if err := keys.Replace(set.FS(), set.Dirs(), made); err != nil {
		return k, err
	}
	log.Warn("created a new cluster secret: "+keys.MasterKeyLoss+". `catena keys DIR` prints the admin credentials. "+
		"Replace the others with `catena key remove` and `catena key add`, for each USER and each --root --account NAME. Then make a new backup",
		"root_pair_is_new", given.IsZero(), "damaged_files_renamed_to", keys.OldFileName)
	return keys.Load(node, set.FS(), set.Dirs(), given, false)
}

// recordFirstAccount makes this start save the id of the first account outside the keys file, so that it survives the loss of that file.
func recordFirstAccount(set *datadir.Set, k keys.Keys) {
	if !set.Record().Shared { // a shared node never gets a new master key
		set.SetFirstAccount(k.FirstAccount())
	}
}

func KeysNode(rec datadir.Record) keys.Node {
	return keys.Node{FirstAccount: rec.FirstAccount, Generation: rec.Generation}
}

// RestoreKeys writes the keys of a backup to all directories.
func RestoreKeys(set *datadir.Set, k keys.Keys) error {
	node := KeysNode(set.Record())
	if err := node.Check(k); err != nil {
		return fmt.Errorf("cannot use the backup: %w", err)
	}
	k.Counter = max(k.Counter, node.Counter())
	return keys.Replace(set.FS(), set.Dirs(), k)
}

// CheckMasterKey returns an error with advice if the directories have another master key than a backup.
func CheckMasterKey(dirs []string, saved keys.Keys) error {
	k, err := keys.ReadNewest(dirs)
	if err != nil || k.HasSecretOf(saved) {
		return err
	}
	return errors.New("the backup has another cluster secret than the directories\n" +
		"to go back to it, move the file keys out of every directory and run this command again\n" +
		"access keys and sessions created with the current cluster secret then stop working, and the admin credentials are those of the backup")
}
