package chart

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/cmd/internal/rig/process/harness"
)

// podSpec has the fields of a pod that the test carries out.
type podSpec struct {
	Subdomain       string
	SecurityContext struct{ RunAsUser, FSGroup int }
	Containers      []container
	Volumes         []struct {
		Name                  string
		Secret                struct{ SecretName string }
		PersistentVolumeClaim struct{ ClaimName string }
	}
}

type container struct {
	Args []string
	Env  []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef     struct{ FieldPath string }
			SecretKeyRef struct{ Name, Key string }
		}
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts                                []struct{ Name, MountPath string }
	StartupProbe, LivenessProbe, ReadinessProbe probe
}

type probe struct {
	HTTPGet struct{ Path, Port, Scheme string }
}

// pod is a pod whose command runs.
type pod struct {
	Spec podSpec
	container
	k          *kube
	name, root string
	host       *harness.Host
	environ    []string
	kill       func()
}

// run starts a pod that the controller has created, at a new address. It cannot resolve names before publishNames.
func (k *kube) run(name string) *pod {
	k.starts++
	id := fmt.Sprint("pod", k.starts)
	p := &pod{k: k, name: name, root: filepath.Join(k.dir, id)}
	k.get(core+"pods/"+name, p)
	k.send("POST", core+"pods/"+name+"/binding", fmt.Sprintf("metadata: {name: %s}\ntarget: {name: node-%[1]s}", name))
	p.container = p.Spec.Containers[0]
	var err error
	p.host, err = k.network.AddHost(k.t.Context(), id)
	require.NoError(k.t, err)
	p.mountAll()
	for _, e := range p.Env {
		if ref := e.ValueFrom.SecretKeyRef; ref.Name != "" {
			e.Value = string(k.secret(ref.Name)[ref.Key])
		} else if e.ValueFrom.FieldRef.FieldPath == "metadata.name" {
			e.Value = name
		}
		require.NotEmpty(k.t, e.Value, e.Name)
		p.environ = append(p.environ, e.Name+"="+e.Value)
		for i, arg := range p.Args {
			p.Args[i] = strings.ReplaceAll(arg, "$("+e.Name+")", e.Value)
		}
	}
	p.kill = k.start(p.command(p.Args...))
	p.setStatus(fmt.Sprintf(`"phase": "Running", "podIP": %[1]q, "podIPs": [{"ip": %[1]q}]`, p.host.IP))
	k.await("the start of "+name, func() error { return p.probe(p.StartupProbe) })
	return p
}

// mountAll builds the pod's file system. Its user can write only to the volumes, through their group.
func (p *pod) mountAll() {
	k := p.k
	bind := func(from, to string) { require.NoError(k.t, unix.Mount(from, to, "", unix.MS_BIND, "")) }
	mkdir := func(dir string) string { require.NoError(k.t, os.MkdirAll(dir, 0o755)); return dir }
	bind(mkdir(p.root), p.root)
	bind(k.dir+"/catena", k.write(p.root+"/catena", ""))
	bind(os.DevNull, k.write(p.root+os.DevNull, ""))
	bind("/proc", mkdir(p.root+"/proc"))
	volumes := map[string]string{}
	for _, v := range p.Spec.Volumes {
		dir := p.root + "-" + v.Name
		if claim := v.PersistentVolumeClaim.ClaimName; claim != "" {
			dir = filepath.Join(k.dir, claim)
		}
		volumes[v.Name] = mkdir(dir)
		if v.Secret.SecretName != "" {
			for file, text := range k.secret(v.Secret.SecretName) {
				k.write(filepath.Join(dir, file), string(text))
			}
			continue
		}
		require.NoError(k.t, os.Chown(dir, 0, p.Spec.SecurityContext.FSGroup))
		require.NoError(k.t, os.Chmod(dir, 0o775|os.ModeSetgid))
	}
	for _, m := range p.VolumeMounts {
		bind(volumes[m.Name], mkdir(p.root+m.MountPath))
	}
}

// command returns a command of catena inside the pod.
func (p *pod) command(args ...string) *exec.Cmd {
	user := fmt.Sprintf("--userspec=%d:%d", p.Spec.SecurityContext.RunAsUser, p.Spec.SecurityContext.FSGroup)
	args = append(p.host.Wrap("chroot", user, p.root, "/catena"), args...)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(slices.Clone(p.environ), "PATH="+os.Getenv("PATH"))
	return cmd
}

func (p *pod) exec(args ...string) string {
	p.k.t.Helper()
	out, err := harness.Output(p.command(args...))
	require.NoError(p.k.t, err)
	return out
}

func (p *pod) address(port string) string {
	for _, c := range p.Ports {
		if c.Name == port {
			return fmt.Sprintf("%s:%d", p.host.IP, c.ContainerPort)
		}
	}
	p.k.t.Fatalf("pod %s has no port %q", p.name, port)
	return ""
}

func (p *pod) probe(of probe) error {
	_, err := request("GET", of.HTTPGet.Scheme+"://"+p.address(of.HTTPGet.Port)+of.HTTPGet.Path, nil, "")
	return err
}

func (p *pod) setStatus(fields string) {
	p.k.send("PATCH", core+"pods/"+p.name+"/status", `{"status": {`+fields+`}}`)
}

// replace kills and deletes the pod. The controller then creates another of that name.
func (p *pod) replace() {
	p.kill()
	p.k.send("DELETE", core+"pods/"+p.name+"?gracePeriodSeconds=0", "")
}

// publishNames gives the pods the names that DNS would derive from their headless service, and waits until they are ready.
func (k *kube) publishNames(pods ...*pod) {
	k.t.Helper()
	service, hosts := pods[0].Spec.Subdomain, ""
	type address struct{ IP, Hostname string }
	for _, p := range pods {
		k.await("the name of "+p.name, func() error {
			var e struct {
				Subsets []struct{ Addresses []address }
			}
			if k.get(core+"endpoints/"+service, &e); len(e.Subsets) == 0 || !slices.Contains(e.Subsets[0].Addresses, address{p.host.IP, p.name}) {
				return fmt.Errorf("the service has %v", e)
			}
			return nil
		})
		hosts += fmt.Sprintf("%s %s.%s.store.svc.cluster.local\n", p.host.IP, p.name, service)
	}
	for _, p := range pods {
		k.write(p.root+"/etc/hosts", hosts)
	}
	for _, p := range pods {
		k.await("the readiness of "+p.name, func() error { return p.probe(p.ReadinessProbe) })
		p.setStatus(`"conditions": [{"type": "Ready", "status": "True"}]`)
	}
}
