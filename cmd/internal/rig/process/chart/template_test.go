package chart

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/config"
	"catena/cmd/internal/rig/process/harness"
)

const (
	chartDir   = "../../../../../deploy/helm"
	anyImage   = "--set=image.repository=catena,image.tag=test"
	fullValues = "--values=testdata/full.yaml"
)

// needPrograms skips a test without the programs, or fails it in a step of .ci that installs them.
func needPrograms(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			require.Empty(t, os.Getenv("CATENA_E2E_REQUIRED"), "%v", err)
			t.Skip(err)
		}
	}
	require.NoError(t, harness.DependOnTree())
}

func helm(t *testing.T, args ...string) string {
	t.Helper()
	out, err := harness.RunIn(t.Context(), ".", "helm", args...)
	require.NoError(t, err)
	return out
}

func TestTheServerAcceptsTheRenderedSettings(t *testing.T) {
	needPrograms(t, "helm")
	for _, values := range []string{"--set=mode=standalone", fullValues, websiteValues, "--set=console.enabled=false,tls.existingSecret=tls,persistence.enabled=false"} {
		helm(t, "lint", "--strict", chartDir, anyImage, values)
		var secret struct {
			Files map[string]string `yaml:"stringData"`
		}
		out := helm(t, "template", "s", chartDir, "--namespace=ns", anyImage, values, "--show-only=templates/config.yaml")
		require.NoError(t, yaml.Unmarshal([]byte(out), &secret))
		l, err := config.Load(config.Input{File: "settings.yaml", ReadFile: func(name string) ([]byte, error) { return []byte(secret.Files[name]), nil }})
		require.NoError(t, err, values)
		require.Empty(t, l.Warnings, values)
		require.Contains(t, l.Domains, "s-catena.ns.svc", values)
		require.Equal(t, l.Console, l.ConsoleAddress != "", values)
		require.Equal(t, values == websiteValues, l.Website.Address != "", values)
	}
}

const websiteValues = "--set=website.enabled=true,website.ingress.enabled=true,website.ingress.host=sites.test,website.ingress.tlsSecret=tls," +
	"website.customDomains={www.test},networkPolicy.enabled=true"

func TestWebsitesAreReachable(t *testing.T) {
	needPrograms(t, "helm")
	out := helm(t, "template", chartDir, anyImage, websiteValues)
	for _, want := range []string{
		"website-address: :9004", "website-url: https://sites.test", "{name: website, containerPort: 9004}", "{port: 9004}", "targetPort: website",
		`host: "*.sites.test"`, `host: "www.test"`, `hosts: ["*.sites.test","www.test"]`,
	} {
		require.Contains(t, out, want)
	}
	require.NotContains(t, helm(t, "template", chartDir, anyImage, "--set=website=null"), "9004", "the values of an older release")
}

func TestTheSecretOfTheRootKeyIsMounted(t *testing.T) {
	needPrograms(t, "helm")
	out := helm(t, "template", chartDir, anyImage, "--set=kms.existingSecret=mine,settings.kms-key-file=/kms/key")
	require.Regexp(t, `(?s)kms-key-file: /kms/key.*name: kms, mountPath: /kms,.*name: kms\s+secret: {secretName: mine}`, out)
}

func TestBadValuesAreRefused(t *testing.T) {
	needPrograms(t, "helm")
	for values, want := range map[string]string{
		"image.repository=":           "push the image to your registry",
		"mode=distributed":            "standalone",
		"replicas=4":                  "replicas",
		"cluster.replicas=2":          "replicas",
		"auth.accessKey=a":            "belong together",
		"ingress.enabled=true":        "needs a host",
		"kms.existingSecret=k":        "until a setting names",
		"settings.admin=:1":           "the chart sets this itself",
		"settings.secret-key-file=/k": "the chart sets this itself",
	} {
		_, err := harness.RunIn(t.Context(), ".", "helm", "template", chartDir, anyImage, "--set="+values)
		require.Error(t, err, values)
		require.Regexp(t, "(?s)Error: .*"+want, err.Error())
	}
}

// Pods must get a new join secret without a restart, which rules out a variable and a subPath.
func TestTheJoinSecretIsMounted(t *testing.T) {
	needPrograms(t, "helm")
	out := helm(t, "template", chartDir, anyImage, "--set=mode=cluster,cluster.existingSecret=mine,cluster.joinSecretName=k")
	require.Regexp(t, `(?s)--join-secret-file=/join/k\n.*name: join, mountPath: /join, readOnly: true}.*secretName: mine\s+items: \[{key: k, path: k}\]`, out)
}

// Kubernetes may update the pods of a cluster only if the operator has asked for that.
func TestWhoUpdatesThePods(t *testing.T) {
	needPrograms(t, "helm")
	for values, want := range map[string]struct{ onDelete, guard, updates bool }{
		"mode=standalone":                                {},
		"mode=cluster":                                   {onDelete: true, guard: true, updates: true},
		"mode=cluster,guard=null":                        {onDelete: true, guard: true, updates: true},
		"mode=cluster,guard.enabled=false":               {},
		"mode=cluster,updateStrategy.type=OnDelete":      {onDelete: true, guard: true},
		"mode=cluster,updateStrategy.type=RollingUpdate": {guard: true},
	} {
		out := helm(t, "template", chartDir, anyImage, "--set="+values)
		require.Equal(t, want.onDelete, strings.Contains(out, "type: OnDelete"), values)
		require.Equal(t, want.guard, strings.Contains(out, "minAvailable: 3"), values)
		require.Equal(t, want.updates, strings.Contains(out, "--updates=true"), values)
	}
}

// A rendered chart may be applied to an old installation, so it has a witness only on request.
func TestWhichRenderedChartsHaveAWitness(t *testing.T) {
	needPrograms(t, "helm")
	const asked = "persistence.witness.enabled=true,"
	for values, want := range map[string]bool{
		"persistence.volumes=2":                                   false,
		"persistence.volumes=2,persistence.witness=null":          false,
		asked + "persistence.volumes=2":                           true,
		asked + "persistence.volumes=1":                           false,
		asked + "persistence.volumes=2,mode=cluster":              false,
		asked + "persistence.volumes=2,persistence.enabled=false": false,
	} {
		out := helm(t, "template", "catena", chartDir, anyImage, "--set="+values)
		require.Equal(t, want, strings.Contains(out, "name: catena-state\n"), values)
		require.Equal(t, want, strings.Contains(out, "claimName: catena-state}"), values)
	}
}

func TestTheNotesSayWhatAServerLacks(t *testing.T) {
	needPrograms(t, "helm")
	t.Setenv("KUBECONFIG", os.DevNull)
	for values, want := range map[string]string{
		"persistence.volumes=1":                                  "one copy",
		"persistence.volumes=4":                                  "no witness",
		"persistence.volumes=4,persistence.witness.enabled=true": "",
		"mode=cluster":                                           "",
	} {
		_, notes, _ := strings.Cut(helm(t, "install", "catena", chartDir, anyImage, "--dry-run=client", "--set="+values), "\nNOTES:")
		require.Contains(t, notes, want)
		require.Equal(t, want != "", strings.Contains(notes, "WARNING"), values)
	}
}

func TestThePlatformCanAssignTheUser(t *testing.T) {
	needPrograms(t, "helm")
	const openShift = "--api-versions=security.openshift.io/v1"
	render := func(flags ...string) string {
		return helm(t, append([]string{"template", chartDir, anyImage, "--set=mode=cluster"}, flags...)...)
	}
	require.Contains(t, render(), "runAsUser: 65532")
	require.NotContains(t, render(openShift), "65532")
	require.NotContains(t, render("--set=assignedUser=true"), "65532")
	require.Contains(t, render(openShift, "--set=assignedUser=false"), "fsGroup: 65532")
	require.Contains(t, render(openShift, "--set=podSecurityContext.runAsUser=1234"), "runAsUser: 1234")
}
