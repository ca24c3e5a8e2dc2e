package server

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/provision"
	"catena/cmd/internal/node/datadir"
)

// bucketFolders returns the folders that ask for a bucket, and warns of the others.
func (srv *server) bucketFolders(found []datadir.Folder) (folders []datadir.Folder) {
	c := srv.Config
	for _, f := range found {
		switch {
		case hasAnyFile(f.Path, c.AuditLog, c.TLSCert, c.TLSKey, c.Provision):
		case f.Problem != "":
			srv.Log.Warn("folder does not become a bucket", "folder", f.Path, "reason", f.Problem)
		default:
			folders = append(folders, f)
		}
	}
	return folders
}

// watchFolders applies the folders that appear within Config.FolderWatch, each path once.
func (srv *server) watchFolders(ctx context.Context, a provision.Applier) {
	seen := srv.Identity.Folders()
	for end := time.Now().Add(srv.Config.FolderWatch); time.Now().Before(end); {
		if !retry.Pause(ctx, 250*time.Millisecond) {
			return
		}
		found := slices.DeleteFunc(srv.Identity.FindFolders(), func(f datadir.Folder) bool { return slices.Contains(seen, f) })
		seen = slices.Concat(seen, found)
		folders := srv.bucketFolders(found)
		apply := func() (err error) {
			folders, err = srv.applyFolders(ctx, a, folders)
			return err
		}
		keepApplying(ctx, srv.Log, apply, func() {})
	}
}

// hasAnyFile reports whether one of the paths is in a folder.
func hasAnyFile(folder string, paths ...string) bool {
	return slices.ContainsFunc(paths, func(path string) bool {
		abs, err := filepath.Abs(path)
		return path != "" && err == nil && strings.HasPrefix(abs, folder+string(filepath.Separator))
	})
}

// applyFolders creates the bucket of each folder, and then removes the folder. It returns the folders that are left for
// another attempt.
func (srv *server) applyFolders(ctx context.Context, a provision.Applier, folders []datadir.Folder) (left []datadir.Folder, err error) {
	var errs []error
	for i, f := range folders {
		var file provision.File
		_ = file.AddBuckets([]string{f.Name()}) // only a level can be wrong, and a bucket name has none
		err := a.Apply(ctx, file)
		if errors.Is(err, provision.ErrStopped) {
			return append(left, folders[i:]...), err
		}
		if err != nil {
			left, errs = append(left, f), append(errs, err)
			continue
		}
		if err := srv.Identity.RemoveFolder(f); err != nil {
			srv.Log.Warn("cannot remove the folder of a bucket: each start creates the bucket if it is missing, until you remove the folder", "folder", f.Path, "err", err)
			continue
		}
		srv.Log.Info("empty folder removed, because its bucket exists; upload files with an S3 client", "folder", f.Path, "bucket", f.Name())
	}
	return left, errors.Join(errs...)
}
