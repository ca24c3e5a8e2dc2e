package check

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/server"
	"catena/master/raftlog"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// This file checks the parts of a stopped server's directory that are outside its store.

// partBesideStore is the Part of a finding outside the store.
const partBesideStore = "file"

// checkDirectory is like store.Check, but also verifies the files beside the store.
func checkDirectory(cfg store.Config) (store.Report, error) {
	r, err := store.Check(cfg)
	if err != nil {
		return r, err
	}
	add := func(name string, err error) {
		if err != nil {
			r.Findings = append(r.Findings, store.Finding{Part: partBesideStore, File: filepath.Join("..", name), Detail: err.Error()})
		}
	}
	dir := filepath.Dir(cfg.Dir)
	for _, name := range append([]string{datadir.FileName, "identity.spare"}, server.ChecksummedFiles()...) {
		add(name, checkSmallFile(dir, name))
	}
	add(datadir.RaftFolder, checkMasterFiles(cfg.FS, filepath.Join(dir, datadir.RaftFolder), r.Store))
	return r, nil
}

// checkSmallFile verifies the checksum of a file of any version. Only the identity must exist, because the others depend on the roles.
func checkSmallFile(dir, name string) error {
	kind, _, _ := strings.Cut(name, ".")
	_, _, err := dirfile.Read(dirfile.OS{}, dir, name, dirfile.Kind{Name: kind})
	if errors.Is(err, dirfile.ErrNewer) || errors.Is(err, fs.ErrNotExist) && name != datadir.FileName {
		return nil
	}
	return err
}

// checkMasterFiles verifies the log and the snapshots of a master, if the directory has one.
func checkMasterFiles(fsys vfs.FS, folder string, id chain.StoreID) error {
	switch names, err := fsys.List(folder); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil || len(names) == 0:
		return err
	}
	dir, err := raftlog.InDir(fsys, folder)
	if err != nil {
		return err
	}
	return raftlog.Check(dir, id.String())
}

// missingFilesAdvice names the segments that have damaged objects because they do not exist. It returns nil if there are none.
func missingFilesAdvice(dir string, r store.Report) error {
	files := map[string]bool{}
	for _, f := range r.Findings {
		if f.Part == "chunk" || f.Part == "payload" {
			files[filepath.Join(dir, datadir.StoreFolder, f.File)] = true
		}
	}
	missing := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(path string) bool {
		_, err := os.Stat(path)
		return !errors.Is(err, fs.ErrNotExist)
	})
	return phrase.ListError("files are missing; if you still have them, put them back before anything else, and check again", missing)
}

// checkOwner refuses to let root write to the store of another user, whose server could not open the new files.
func checkOwner(folder string, user int) error {
	var st unix.Stat_t
	if err := unix.Stat(folder, &st); err != nil {
		return fmt.Errorf("stat %s: %w", folder, err)
	}
	if user == 0 && st.Uid != 0 {
		return fmt.Errorf("%s belongs to user %d, who cannot use files that root creates: run the command with sudo -u '#%[2]d'", folder, st.Uid)
	}
	return nil
}
