package containers

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/buildinfo"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

const deploy = "../../../../../deploy"

func TestTheDefaultImageKeepsItsUserAndCommand(t *testing.T) {
	p := newProject(t, "testdata/default-image.yaml")
	require.Equal(t, "65532:65532 [/catena] [server /data/1 /data/2 /data/3] [CMD /catena healthcheck]",
		p.podman("image", "inspect", "--format", "{{with .Config}}{{.User}} {{.Entrypoint}} {{.Cmd}}{{end}} {{.HealthCheck.Test}}", newImage))
	for check, want := range map[string]string{"catena healthcheck": "not ready", "timeout 10 mc ready local": "is not ready"} {
		_, err := harness.RunIn(t.Context(), "", "podman", "run", "--rm", "--entrypoint", "sh", newImage, "-c", check+" >&2")
		require.ErrorContains(t, err, want, "%s must fail without a server", check)
	}
	p.up()
	p.awaitHealthy("any-user", "root")
	for _, address := range []string{"127.0.0.1:9000", "127.0.0.1:9010"} {
		app := p.connect(address, "admin", "change this now", nil)
		app.put("files", "k")
		app.check("files", "k")
	}
	require.NotEmpty(t, p.exec("any-user", "ls", "/state"))
	p.exec("root", "sh", "-ec", "nc -z 127.0.0.1 9000; wget --no-verbose --tries=1 --spider http://127.0.0.1:9000/minio/health/live")
}

func TestOneServer(t *testing.T) {
	p := newProject(t, deploy+"/container/compose.yaml")
	p.podman("tag", oldImage, library+"catena")
	p.up()
	p.awaitHealthy("catena")
	access, secret := p.keys("catena")
	app := p.connect("127.0.0.1:9000", access, secret, nil)
	app.makeBucket("files")
	app.put("files", "from the last release")

	p.podman("tag", newImage, library+"catena")
	p.up()
	require.Contains(t, p.exec("catena", "/catena", "version"), buildinfo.Release)
	app.put("files", "before the kill")
	require.Equal(t, http.StatusOK, p.anonymousStatus("GET", "http://127.0.0.1:9001/"), "a browser reaches the console")

	p.compose("kill")
	p.up()
	app.put("files", "before down")

	p.compose("stop")
	require.Equal(t, "0", p.awaitExit("catena"), "the server ends within its grace period")
	for _, image := range []string{newImage, library + "catena:minio"} {
		_, err := harness.RunIn(t.Context(), "", "podman", "run", "--rm", "--timeout", "60", "--volumes-from", projectName+"-catena-1", image, "server", "/data")
		require.ErrorContains(t, err, "give their directories instead: /data/1 /data/2 /data/3")
	}
	p.compose("down")
	p.up()
	app.check("files", "from the last release", "before the kill", "before down")
	p.awaitHealthy("catena")
	p.exec("catena", "/catena", "status", "--dir", "/data/1", "--wait", "2m")
}

// awaitRedundancy waits until a cluster has all its copies and voters.
func (p *project) awaitRedundancy(service string, nodes int, flags ...string) {
	p.t.Helper()
	p.eventually(func(c *assert.CollectT) {
		out, err := p.try(append([]string{"exec", "-T", service, "/catena", "status", "--json", "--wait", "30s"}, flags...)...)
		require.NoError(c, err)
		var st adminapi.Status
		require.NoError(c, json.Unmarshal([]byte(out), &st))
		require.Len(c, st.Nodes, nodes)
		require.Equal(c, 3, st.Factor)
		require.Zero(c, st.Below)
		require.GreaterOrEqual(c, st.VotersWanted, 3)
		require.Equal(c, st.VotersWanted, st.VotersReady)
	})
}

func TestCluster(t *testing.T) {
	p := newProject(t, deploy+"/compose/compose.yaml")
	p.write(".env", "CATENA_JOIN_SECRET=6f1d0c57a9b34e28b1f7c2d49e8a5036\n")
	hosts := []string{"h1", "h2", "h3"}
	for _, host := range hosts {
		p.podman("tag", oldImage, library+projectName+"-"+host)
	}
	p.up()
	p.awaitRedundancy("h1", 3)
	access, secret := p.keys("h1")
	first, last := p.connect("127.0.0.1:9000", access, secret, nil), p.connect("127.0.0.1:9020", access, secret, nil)
	first.makeBucket("files")
	first.put("files", "from the last release")

	for _, host := range hosts {
		p.podman("tag", newImage, library+projectName+"-"+host)
		p.up(host)
		require.Contains(t, p.exec(host, "/catena", "version"), buildinfo.Release)
		p.awaitRedundancy(host, 3)
	}

	p.compose("kill", "h1")
	last.put("files", "without h1")
	p.compose("start", "h1")
	p.awaitRedundancy("h1", 3)

	// In this order, the containers get other addresses.
	p.compose("down")
	for _, host := range []string{"h3", "h1", "h2"} {
		p.up(host)
	}
	last.put("files", "before the kill")

	p.compose("kill")
	p.up()
	first.check("files", "from the last release", "without h1", "before the kill")
	p.awaitRedundancy("h2", 3)
	p.awaitHealthy(hosts...)
}
