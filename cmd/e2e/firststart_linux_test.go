package e2e

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

func TestTheFirstStartLooksAtItsDisks(t *testing.T) {
	longtest.Skip(t)
	for name, c := range map[string]struct {
		// gib has the size of each disk. The first one is an SSD unless ssds is empty.
		gib           []int64
		coded         string
		code, warning string
		ssds          chain.SSDUse
	}{
		"four equal disks":        {gib: []int64{2, 2, 2, 2}, code: "2+2"},
		"one small disk of six":   {gib: []int64{2, 8, 8, 8, 8, 8}, code: "3+2"},
		"two small disks of five": {gib: []int64{1, 1, 16, 16, 16}},
		"one large disk":          {gib: []int64{2, 2, 2, 16}, code: "2+2", warning: "disk3/data cannot be used"},
		"an SSD":                  {gib: []int64{1, 8, 8, 8, 8}, code: "2+2", ssds: chain.SSDsForIndex},
		"an SSD and a wide code":  {gib: []int64{2, 4, 4, 4}, coded: "2+2", code: "2+2", ssds: chain.SSDsShared},
		"an SSD and copies":       {gib: []int64{1, 4, 4, 4}, coded: "off", ssds: chain.SSDsForIndex},
		"a narrow code":           {gib: []int64{4, 4, 4, 4, 4, 4}, coded: "2+2", code: "2+2", warning: "With the code 4+2"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			opts := harness.Options{StateDir: filepath.Join(root, "state")}
			var classes []string
			for i, size := range c.gib {
				dir, class := filepath.Join(mountDisk(t, root, fmt.Sprint("disk", i), size<<30), "data"), chain.ClassHDD
				if i == 0 && c.ssds != "" {
					class = chain.ClassSSD
				}
				opts.Dirs, classes = append(opts.Dirs, dir), append(classes, dir+"="+class)
			}
			opts.Args = []string{"--class", strings.Join(classes, ",")}
			if c.coded != "" {
				opts.Args = append(opts.Args, "--coded", c.coded)
			}
			srv, _, log := serveIn(t, opts)
			var layout adminapi.LayoutAdvice
			(&clusterNode{t: t, Server: srv}).await(func(st adminapi.Status) bool {
				layout = *cmp.Or(st.Layout, &layout)
				return st.Layout != nil && st.VotersRecorded == st.VotersWanted
			})
			code, err := layout.Present.Code.MarshalText()
			require.NoError(t, err)
			require.Equal(t, c.code, string(code))
			require.Equal(t, c.ssds, layout.Present.SSDs)
			require.Equal(t, adminapi.Survival{Disks: 2, ServingDisks: 2}, layout.Present.Survives)
			require.False(t, c.coded == "" && layout.IsBetter, "the status advises %+v", layout.Best)
			require.Contains(t, log.String(), "They survive the loss of any 2 disks.")
			require.Contains(t, log.String(), c.warning)
			require.Equal(t, c.warning != "", strings.Contains(log.String(), "check the layout"), log.String())
		})
	}
}
