package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

const browserReport = `upload with fetch: 200 "499411682260e00edacbe06cd283fbf4"
upload with a form: /done forms/grüße 1.txt
upload with FormData: 201 forms/data.txt
file too large: 400 EntityTooLarge
method without a rule: blocked
list: 200 cached, fetched, forms/data.txt, forms/grüße 1.txt
download: true
download the form's file: from a form
download what was cached without CORS: old
missing key: 404 NoSuchKey
wrong signature: 403 SignatureDoesNotMatch
expired URL: 403 AccessDenied
rule for another origin: blocked
download without a rule: blocked
upload without a rule: blocked`

// TestBrowser opens testdata/browser.html in Chromium. The page has another origin than the store, uses URLs and forms
// that boto3 has signed, and reports what it saw.
func TestBrowser(t *testing.T) {
	longtest.Skip(t)
	needClients(t, "chromium", "python-boto3")
	f, mux, reports := plainFront(t), http.NewServeMux(), make(chan string, 1)
	app := httptest.NewServer(mux)
	t.Cleanup(app.Close)
	signed := f.command(t, f.env(t), "python-boto3", filepath.Join("testdata", "boto3_browser.py"), f.endpoint, app.URL)
	mux.Handle("/browser.html", http.FileServer(http.Dir("testdata")))
	mux.HandleFunc("/signed", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, signed) })
	mux.HandleFunc("/done", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "done") })
	mux.HandleFunc("/report", func(_ http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		reports <- string(text)
	})
	log := openInChromium(t, app.URL+"/browser.html")
	select {
	case report := <-reports:
		require.Equal(t, browserReport, report, "%s", log)
		t.Log(report)
	case <-time.After(2 * time.Minute):
		t.Fatalf("the page sent no report:\n%s", log)
	}
}

// openInChromium keeps a page open until the test ends. It returns the browser's log, which includes the console.
func openInChromium(t *testing.T, url string) *tail {
	t.Helper()
	home, log := t.TempDir(), &tail{}
	args := []string{"--headless", "--disable-gpu", "--disable-quic", "--disable-dev-shm-usage", "--no-first-run", "--no-proxy-server",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--enable-logging=stderr",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir=" + home}
	if os.Geteuid() == 0 { // Chromium cannot use its sandbox as root
		args = append(args, "--no-sandbox")
	}
	cmd := exec.Command(filepath.Join(clients, "bin", "chromium"), append(args, url)...)
	cmd.Env = append(os.Environ(), "HOME="+home)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = log, log, 10*time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // with its children, which write to the profile
		_ = cmd.Wait()
	})
	return log
}
