package e2e

import (
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

// connectSnippets returns the blocks that the console of an empty store shows: the variables, and then the lines for each client.
func connectSnippets(t *testing.T, srv *harness.Server) (blocks []string) {
	t.Helper()
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	browser := http.Client{Jar: jar}
	res, err := browser.PostForm("http://"+srv.Admin+"/sign-in", url.Values{"access-key": {srv.AccessKey}, "secret-key": {srv.SecretKey}})
	require.NoError(t, err)
	defer res.Body.Close()
	page, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	keys := strings.NewReplacer("YOUR_ACCESS_KEY", srv.AccessKey, "YOUR_SECRET_KEY", srv.SecretKey)
	for _, m := range regexp.MustCompile(`(?s)<pre>(.*?)</pre>`).FindAllSubmatch(page, -1) {
		blocks = append(blocks, keys.Replace(html.UnescapeString(string(m[1]))))
	}
	return blocks
}

func TestEachSnippetOfTheConsoleWorksOnAnEmptyStore(t *testing.T) {
	longtest.Skip(t)
	names := []string{"aws", "rclone", "restic", "python-boto3"}
	needClients(t, names...)
	for i, name := range names {
		t.Run(name, func(t *testing.T) {
			f := plainFront(t)
			blocks := connectSnippets(t, f.srv)
			require.Len(t, blocks, 1+len(names))
			require.Contains(t, blocks[0], "AWS_ENDPOINT_URL='"+f.endpoint, "the clients would go to Amazon")
			lines := blocks[1+i]
			if name == "python-boto3" {
				lines = name + " <<'END'\n" + lines + "\nEND"
			}
			cmd := exec.CommandContext(t.Context(), "sh", "-ec", "mkdir docs; echo hello | tee docs/a cat.jpg\n"+blocks[0]+lines)
			cmd.Dir, cmd.Env = t.TempDir(), append(f.env(t), "RESTIC_PASSWORD=secret")
			_, err := harness.Output(cmd)
			require.NoError(t, err)
		})
	}
}
