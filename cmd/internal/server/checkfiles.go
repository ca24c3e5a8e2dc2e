package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/cmd/internal/base/tlsconf"
	"catena/cmd/internal/node/config"
)

// checkFiles checks the files that the settings name. Like checkAddresses, it runs before anything is written.
func checkFiles(c config.Config) error {
	var errTLS, errAudit error
	if c.TLSCert != "" {
		_, errTLS = tlsconf.Load(tlsconf.Config{CertFile: c.TLSCert, KeyFile: c.TLSKey})
	}
	if c.AuditLog != "" && c.AuditLog != "-" && c.Roles.HasAny(chain.RoleGateway) {
		if err := checkWritable(c.AuditLog, append(slices.Clone(c.Dirs), filepath.Join(c.StateDir, config.GatewayFolder))); err != nil {
			errAudit = fmt.Errorf("audit-log: cannot write %s: %w", c.AuditLog, err)
		}
	}
	return errors.Join(errTLS, errAudit)
}

// checkWritable returns an error if a file can be neither written nor created. Its directory may be missing if the start
// creates it, as one of dirs or as a parent of one.
func checkWritable(file string, dirs []string) error {
	switch info, err := os.Stat(file); {
	case err == nil && info.IsDir():
		return unix.EISDIR
	case !errors.Is(err, fs.ErrNotExist):
		return unix.Access(file, unix.W_OK)
	}
	parent, _ := filepath.Abs(filepath.Dir(file)) // without a working directory, the start fails anyway
	for _, dir := range dirs {
		if dir, _ := filepath.Abs(dir); strings.HasPrefix(dir+"/", parent+"/") {
			return nil
		}
	}
	return unix.Access(parent, unix.W_OK)
}
