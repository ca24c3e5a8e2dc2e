//go:build upgrade

package upgrade

import (
	"strings"
	"syscall"
	"testing"

	"catena/chain"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

// The releases accept each other's certificates, and those of an earlier one can be revoked after the upgrade.
func TestClusterReplacesTheSecretsOfARelease(t *testing.T) {
	longtest.Skip(t)
	for _, b := range releases(t) {
		if b.level < chain.FeatureNodes || b.level >= chain.FeatureSecrets {
			continue
		}
		t.Run(b.name, func(t *testing.T) {
			hosts := foundCluster(t, b)
			for _, h := range hosts {
				h.start(today, shortGrace)
				h.run("status", "--wait", patience.String())
				require.NoError(t, syscall.Kill(h.Pid(), syscall.SIGHUP))
				h.await("a new key", func() bool { return strings.Contains(h.log.String(), "node key and certificate replaced") })
				out, err := h.try("secrets", "replace", "ca")
				require.Error(t, err, out)
				require.Contains(t, out+err.Error(), "upgrade")
			}
			check, h := startTraffic(hosts), hosts[1]
			h.run("upgrade")
			h.run("secrets", "replace", "ca")
			h.run("secrets", "replace", "certificate", "a")
			hosts[0].start(today, shortGrace)
			require.NotContains(t, h.run("status", "--chains", "--wait", patience.String()), "is not finished")
			check()
		})
	}
}
