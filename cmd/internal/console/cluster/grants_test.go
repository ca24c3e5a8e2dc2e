package cluster_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/cluster"
	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/config"
)

func allow(actions string) string {
	return `{"Effect":"Allow","Resource":"*","Action":[` + actions + `]}`
}

func TestEveryRouteNeedsItsGrant(t *testing.T) {
	log := filepath.Join(t.TempDir(), "audit")
	s := consoletest.Start(t, func(c *config.Config) { c.AuditLog = log })
	for _, u := range []struct{ name, actions, allowed string }{
		{"wildcard", `"*"`, ""},
		{"viewer", `"catena:ViewCluster"`, "GET"},
		{"tracer", `"catena:TraceRequests"`, "trace"},
		{"manager", `"catena:*Cluster"`, "GET POST"},
	} {
		b := s.SignIn(t, s.AddUser(t, u.name, allow(u.actions)))
		for _, route := range (cluster.Pages{}).Area().Routes {
			method, page, _ := strings.Cut(route.Pattern, " /")
			kind := method
			if page == "trace" {
				kind = page
			}
			if route.Pattern == "POST /replication-add" {
				kind = "first root"
			}
			got := b.Do(method, page+"?id=1", "application/x-www-form-urlencoded", nil)
			require.Less(t, got.Status, 500, got.Body)
			require.Equal(t, strings.Contains(u.allowed, kind), got.Status != http.StatusForbidden, "%s: %s", u.name, route.Pattern)
		}
	}
	line := `user/%s".*"operation":"Console".*"resource":"/%s","decision":"%s".*"status":%d`
	for _, want := range [][]any{{"viewer", "scrub", "implicit-deny", 403}, {"manager", "scrub", "allow", 200}, {"tracer", "trace", "allow", 200}} {
		require.Eventually(t, func() bool {
			text, _ := os.ReadFile(log)
			return regexp.MustCompile(fmt.Sprintf(line, want...)).Match(text)
		}, time.Minute, 10*time.Millisecond, "%v", want)
	}
}

func TestBadInputNamesItsCause(t *testing.T) {
	s := consoletest.Start(t)
	st, err := adminapi.OpStatus.Call(t.Context(), s.Admin, nil)
	require.NoError(t, err)
	b, store := s.SignIn(t, consoletest.Root), st.Stores[0].ID
	for want, got := range map[string]consoletest.Page{
		"has no disk":           b.Get("disk?store=1"),
		"has no host":           b.Get("host?host=elsewhere"),
		"has no action":         b.Post("plan?action=revert"),
		"not the id of a node":  b.Post("plan?action=drain&node=1"),
		"no action &#34;rewrap": b.Post("encryption?action=rewrap"),
		"disks would remain":    b.Post("plan?action=remove&store=" + store),
		"want an absolute path": b.Post("replace?store="+store, "dir", "d9"),
		"whole number of hours": b.Post("maintain?host=h", "hours", "-1"),
		"number of bytes":       b.Get("copies?bucket=bucket&key=k&offset=x"),
		"a class such as 5xx":   b.Post("trace?id=1&status=slow"),
	} {
		require.Contains(t, got.Body, want)
		require.Equal(t, 4, got.Status/100, want)
	}
}
