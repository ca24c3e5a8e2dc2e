package server

import (
	"errors"
	"fmt"
	"net"
	"syscall"

	"catena/chain"
	"catena/cmd/internal/node/config"
)

// checkAddresses checks that the server can listen on all its addresses. It runs before
// anything is written, so that a first start that cannot serve leaves no directories with an
// identity and keys behind. It keeps no listener open, because clients would then wait for a
// server that is still starting. An address that another process takes meanwhile fails when
// its listener starts.
func checkAddresses(c config.Config) error {
	var errs []error
	try := func(what, addr string) net.Listener {
		ln, err := net.Listen("tcp", addr)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s %s: %w", what, addr, err))
			return nil
		}
		return ln
	}
	lns := []net.Listener{try("admin listener", c.Admin)}
	if c.HasNetwork() {
		lns = append(lns, try("cluster listener", c.ListenAddress()))
	}
	if c.Roles.HasAny(chain.RoleGateway) {
		for _, addr := range c.S3 {
			lns = append(lns, try("S3 listener", addr))
		}
		if c.Website.Address != "" {
			lns = append(lns, try("website listener", c.Website.Address))
		}
		if c.ConsoleAddress != "" {
			lns = append(lns, try("console listener", c.ConsoleAddress))
		}
	}
	for _, ln := range lns {
		if ln != nil {
			_ = ln.Close() // nothing was accepted on it
		}
	}
	err := errors.Join(errs...)
	if errors.Is(err, syscall.EADDRINUSE) {
		err = fmt.Errorf("%w\nstop the process that uses the address, or choose another one with --s3, --admin, --console-address, --website-address or --listen; a killed server keeps its addresses while one of its disks hangs: "+
			"detach that disk, or reboot", err)
	}
	return err
}
