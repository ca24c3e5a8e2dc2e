package server

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/chain"
	"catena/chain/transport/ticks"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/network"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// fileBudget divides the files that the process may open, so that clients cannot take
// the descriptors of the stores.
type fileBudget struct {
	// storeFiles bounds the open files of each store, connections those of S3.
	storeFiles, connections int
	// limit is the number of files that the process may open. Only divideFiles sets it.
	limit int
}

const (
	// reservedFiles covers listeners, the log, certificates, connections that are about to
	// be refused, and segments that stores open beyond their limit.
	reservedFiles = 64
	// dirFiles covers the locks of one directory, its voter's files, Pebble's files other
	// than tables, and direct writes.
	dirFiles = 24 + store.MaxDirectWrites
	// minConnections is the smallest number of S3 connections that a server starts with.
	minConnections = 16
	// maxStoreFiles is the number of open files beyond which a store gains nothing.
	maxStoreFiles = 1000
	// minPeers and maxPeers bound the number of other nodes that descriptors are reserved for.
	minPeers, maxPeers = 8, 256
)

// newFileBudget divides limit descriptors between dirs stores and the requested number of
// connections. Together, the stores get a quarter of those that are not reserved, within
// their bounds. others descriptors are reserved for other nodes and the console.
func newFileBudget(limit, dirs, asked, others int) (fileBudget, error) {
	fixed := reservedFiles + listener.MaxConnections + dirs*dirFiles + others
	if least := fixed + dirs*store.MinOpenFiles + min(asked, minConnections); limit < least {
		return fileBudget{}, fmt.Errorf("this process may open %d files, but %d directories need at least %d: "+
			"raise the limit with `ulimit -n`, or with LimitNOFILE= in the systemd unit", limit, dirs, least)
	}
	free := limit - fixed
	files := min(max(free/4/max(dirs, 1), store.MinOpenFiles), maxStoreFiles)
	return fileBudget{storeFiles: files, connections: min(asked, free-dirs*files)}, nil
}

// clusterFiles returns the descriptors to reserve for other nodes. Their number changes while the process runs, so they get an
// eighth of the limit, within bounds.
func clusterFiles(limit int) int {
	return network.BaseFiles + network.PeerFiles*min(max(limit/8/network.PeerFiles, minPeers), maxPeers)
}

// divideFiles divides the process's limit for a number of directories. Go has already raised the soft limit to the hard limit.
func divideFiles(c config.Config, dirs int) (fileBudget, error) {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return fileBudget{}, fmt.Errorf("get limit of open files: %w", err)
	}
	limit := int(min(uint64(r.Cur), math.MaxInt32)) //nolint:unconvert // signed on some systems
	asked, others := c.MaxConnections, 0
	if !c.Roles.HasAny(chain.RoleGateway) {
		asked = 0
	} else if c.ConsoleAddress != "" {
		others = listener.MaxConsoleConnections
	}
	if c.HasNetwork() {
		others += clusterFiles(limit)
	}
	b, err := newFileBudget(limit, dirs, asked, others)
	b.limit = limit
	return b, err
}

// budgetFiles is like divideFiles, and warns if the limit is too low for the requested number of connections.
func budgetFiles(log *slog.Logger, c config.Config) (fileBudget, error) {
	b, err := divideFiles(c, len(c.Dirs))
	if err == nil && c.Roles.HasAny(chain.RoleGateway) && b.connections < c.MaxConnections {
		log.Warn("limit of open files too low for --max-connections: fewer S3 connections are allowed; "+
			"raise it with `ulimit -n`, or with LimitNOFILE= in the systemd unit",
			"limit", b.limit, "max_connections", c.MaxConnections, "served", b.connections)
	}
	return b, err
}

// addFileWatch reports calls that wait for a file descriptor in metrics, and at most once a
// second in the log.
func addFileWatch(group *rungroup.Group, log *slog.Logger, reg prometheus.Registerer) {
	reg.MustRegister(
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "catena_node_file_descriptor_waits_total", Help: "Calls that waited because the process had no free file descriptor.",
		}, func() float64 { total, _ := vfs.DescriptorWaits(); return float64(total) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "catena_node_file_descriptor_waiting", Help: "Calls that are waiting for a free file descriptor.",
		}, func() float64 { _, now := vfs.DescriptorWaits(); return float64(now) }),
	)
	ctx, cancel := context.WithCancel(context.Background())
	group.Add(rungroup.Part{
		Name:  "file descriptors",
		Start: func(context.Context) error { go watchFiles(ctx, log); return nil },
		Stop:  func(context.Context) error { cancel(); return nil },
	})
}

func watchFiles(ctx context.Context, log *slog.Logger) {
	seen, _ := vfs.DescriptorWaits()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticks.After(time.Second):
		}
		total, now := vfs.DescriptorWaits()
		if total > seen || now > 0 {
			log.Warn("no free file descriptor: disk operations are waiting, but no disk has failed; "+
				"raise the limit with `ulimit -n`, or with LimitNOFILE= in the systemd unit", "waited", total-seen, "waiting", now)
		}
		seen = total
	}
}
