package e2e

import (
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/s3api/sigv4"
)

const benchUsers, benchTeams, benchClients = 10_000, 1_000, 16

// teamPolicy lets a team use its folder. The statement that allows a GET comes last.
const teamPolicy = `{"Version":"2012-10-17","Statement":[
	{"Effect":"Allow","Action":"s3:ListBucket","Resource":"arn:aws:s3:::teams","Condition":{"StringLike":{"s3:prefix":"%[1]d/*"}}},
	{"Effect":"Deny","Action":"s3:*","Resource":"arn:aws:s3:::teams/%[1]d/private/*"},
	{"Effect":"Allow","Action":["s3:PutObject","s3:DeleteObject","s3:GetObject"],"Resource":"arn:aws:s3:::teams/%[1]d/*"}]}`

const teamsBucketPolicy = `{"Version":"2012-10-17","Statement":[
	{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::teams/public/*"},
	{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::teams/*","Condition":{"NotIpAddress":{"aws:SourceIp":"127.0.0.0/8"}}}]}`

// teamServer has an object of 4 KiB for each team. Caller i reads that of team i % benchTeams.
type teamServer struct {
	*harness.Server
	callers []load.Gateway
}

// startTeamServer returns a server whose callers all use the root's keys.
func startTeamServer(b *testing.B, o harness.Options) teamServer {
	srv, err := harness.Start(b.Context(), o)
	require.NoError(b, err)
	b.Cleanup(srv.Kill)
	root := load.Gateway{Address: srv.S3, AccessKey: srv.AccessKey, SecretKey: srv.SecretKey, Transport: &http.Transport{MaxIdleConnsPerHost: benchClients}}
	return teamServer{srv, slices.Repeat([]load.Gateway{root}, benchUsers)}
}

// awaitIdle waits until the server uses less than a twentieth of a core.
func (s teamServer) awaitIdle(b *testing.B) {
	last := time.Duration(0)
	require.Eventually(b, func() bool {
		before := last
		last = cpuTime(b, s.Pid())
		return last-before < time.Second/20
	}, time.Minute, time.Second)
}

func (s teamServer) withObjects(b *testing.B) teamServer {
	for team := range benchTeams {
		require.NoError(b, s.callers[team].Put(b.Context(), teamObject(team), make([]byte, 4<<10)))
	}
	return s
}

func teamObject(caller int) string { return fmt.Sprintf("teams/%d/object", caller%benchTeams) }

// withUsers returns the same server with a user for each caller. Each user has the policies of its team and of another one.
func (s teamServer) withUsers(b *testing.B) teamServer {
	require.NoError(b, s.callers[0].MakeBucket(b.Context(), "teams"))
	var policies []string
	for team := range benchTeams {
		policies = append(policies, s.callIAM(b, "CreatePolicy", "PolicyName", fmt.Sprint("team", team), "PolicyDocument", fmt.Sprintf(teamPolicy, team)).ARN)
	}
	s.callers = slices.Clone(s.callers)
	for i := range s.callers {
		name := fmt.Sprint("user", i)
		s.callIAM(b, "CreateUser", "UserName", name)
		s.callIAM(b, "AttachUserPolicy", "UserName", name, "PolicyArn", policies[(i+benchTeams/2)%benchTeams])
		s.callIAM(b, "AttachUserPolicy", "UserName", name, "PolicyArn", policies[i%benchTeams])
		key := s.callIAM(b, "CreateAccessKey", "UserName", name)
		s.callers[i].AccessKey, s.callers[i].SecretKey = key.AccessKey, key.SecretKey
	}
	root, err := minio.New(s.S3, &minio.Options{Creds: credentials.NewStaticV4(s.AccessKey, s.SecretKey, "")})
	require.NoError(b, err)
	require.NoError(b, root.SetBucketPolicy(b.Context(), "teams", teamsBucketPolicy))
	_, err = s.callers[0].Get(b.Context(), teamObject(1))
	require.ErrorContains(b, err, "AccessDenied")
	return s
}

type iamResult struct {
	ARN       string `xml:"CreatePolicyResult>Policy>Arn"`
	AccessKey string `xml:"CreateAccessKeyResult>AccessKey>AccessKeyId"`
	SecretKey string `xml:"CreateAccessKeyResult>AccessKey>SecretAccessKey"`
}

func (s teamServer) callIAM(b *testing.B, action string, pairs ...string) (result iamResult) {
	params := url.Values{"Action": {action}}
	for pair := range slices.Chunk(pairs, 2) {
		params.Set(pair[0], pair[1])
	}
	req, err := http.NewRequest(http.MethodPost, s.Endpoint(), strings.NewReader(params.Encode()))
	require.NoError(b, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	signer := sigv4.Signer{AccessKey: s.AccessKey, SecretKey: s.SecretKey, Service: "iam", Time: time.Now()}
	fields, _ := signer.Header(sigv4.Unsigned{Method: req.Method, Target: "/", Host: s.S3}, fmt.Sprintf("%x", sha256.Sum256([]byte(params.Encode()))))
	for _, f := range fields {
		req.Header.Set(f.Name, f.Value)
	}
	res, err := http.DefaultClient.Do(req)
	require.NoError(b, err)
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	require.Equal(b, http.StatusOK, res.StatusCode, "%s", body)
	require.NoError(b, xml.Unmarshal(body, &result))
	return result
}

// get sends n GETs of random callers, and returns the server's CPU time for each in microseconds.
func (s teamServer) get(b *testing.B, n int) float64 {
	before := cpuTime(b, s.Pid())
	order := rand.Perm(benchUsers)
	var clients errgroup.Group
	for client := range benchClients {
		clients.Go(func() (err error) {
			for sent := client; sent < n && err == nil; sent += benchClients {
				i := order[sent%benchUsers]
				_, err = s.callers[i].Get(b.Context(), teamObject(i))
			}
			return err
		})
	}
	require.NoError(b, clients.Wait())
	return float64((cpuTime(b, s.Pid()) - before).Microseconds()) / float64(n)
}

func (s teamServer) allocated(b *testing.B) (count, bytes float64) {
	count, err := s.Metric(b.Context(), "go_memstats_mallocs_total")
	require.NoError(b, err)
	bytes, err = s.Metric(b.Context(), "go_memstats_alloc_bytes_total")
	require.NoError(b, err)
	return count, bytes
}

// logAllocations logs what the server allocates for a GET.
func (s teamServer) logAllocations(b *testing.B, name string) {
	countBefore, bytesBefore := s.allocated(b)
	s.get(b, benchUsers)
	count, bytes := s.allocated(b)
	peak, err := s.PeakMemory()
	require.NoError(b, err)
	b.Logf("%s: %.1f allocations, %.0f bytes; %d MiB of memory", name, (count-countBefore)/benchUsers, (bytes-bytesBefore)/benchUsers, peak>>20)
}

// logProfile logs the shares of authorization and of the garbage collector in a CPU profile of GETs.
func (s teamServer) logProfile(b *testing.B, name string) {
	file, done := filepath.Join(b.TempDir(), "profile"), make(chan error, 1)
	go func() {
		done <- exec.Command("go", "tool", "pprof", "-proto", "-output", file, "http://"+s.Admin+"/debug/pprof/profile?seconds=15").Run()
	}()
	for len(done) == 0 {
		s.get(b, benchUsers)
	}
	require.NoError(b, <-done)
	for _, functions := range []string{`s3api/(access|iam|policy|settings)\.`, `gcBgMarkWorker|gcAssistAlloc`} {
		out, err := exec.Command("go", "tool", "pprof", "-top", "-nodefraction", "0", "-focus", functions, file).Output()
		require.NoError(b, err)
		b.Logf("%s: %s: %s", name, functions, regexp.MustCompile(`\S+ of \S+ total`).Find(out))
	}
}

// alternateGets returns the CPU time of a GET on each server. It is the mean of short turns in random order. Most turns have no
// garbage collection, so a median would hide its cost.
func alternateGets(b *testing.B, servers ...teamServer) []float64 {
	const turns, requests = 24, 1600
	times := make([]float64, len(servers))
	for range turns {
		for _, i := range rand.Perm(len(servers)) {
			times[i] += servers[i].get(b, requests) / turns
		}
	}
	return times
}

// BenchmarkAuthorization measures what authorization adds to a GET of 4 KiB. It alternates between a server with 10,000 users and
// one without authorization. Each sample has new processes, so that no result depends on the memory layout of one. Run it
// with -v -benchtime 1x.
func BenchmarkAuthorization(b *testing.B) {
	const samples = 9
	binary, err := harness.Build(b.Context(), b.TempDir())
	require.NoError(b, err)
	dirs := []string{b.TempDir(), b.TempDir(), b.TempDir()}
	original := startTeamServer(b, harness.Options{Binary: binary, Dirs: dirs, Args: []string{"--split-rate", "0"}}).withUsers(b).withObjects(b)
	// Stores compact their logs up to 30 s after writes, and creating users leaves much to compact. That is no cost of a GET.
	compacted, controlBinary := time.After(35*time.Second), buildControl(b)
	<-compacted
	original.awaitIdle(b)
	require.NoError(b, original.Stop(time.Minute))
	var ratios []float64
	for i := range samples {
		control, users := original.startCopy(b, controlBinary), original.startCopy(b, binary)
		users.useKeysOf(original)
		servers := map[string]teamServer{"control": control, "users": users}
		for _, s := range servers {
			s.get(b, 3*benchUsers)
			s.awaitIdle(b)
		}
		times := alternateGets(b, control, users)
		b.Logf("µs for the control and the users: %.1f", times)
		ratios = append(ratios, times[1]/times[0])
		for name, s := range servers {
			if i == samples-1 {
				s.logAllocations(b, name)
				s.logProfile(b, name)
			}
			s.discard(b)
		}
	}
	slices.Sort(ratios)
	b.Logf("users over control: median %.3f of %.2f", ratios[samples/2], ratios)
}

func (s teamServer) useKeysOf(other teamServer) {
	for i, c := range other.callers {
		s.callers[i].AccessKey, s.callers[i].SecretKey = c.AccessKey, c.SecretKey
	}
}
