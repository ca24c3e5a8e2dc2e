package guard

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
)

const (
	roundEvery    = 2 * time.Second
	statusTimeout = 5 * time.Second
	roundTimeout  = 30 * time.Second
	// readyFor is how long a round keeps the guard ready. A guard that hangs thus stops counting for the budget.
	readyFor = roundEvery + 2*statusTimeout
)

// Guard guards the pods of one cluster. All exported fields are required.
type Guard struct {
	Kubernetes *Kubernetes
	// StatefulSet is also the name of the disruption budget. Self is the guard's own pod.
	StatefulSet, Self string
	// AccessKeyFile and SecretKeyFile have the admin credentials. They are read for each request, because the secret can change.
	AccessKeyFile, SecretKeyFile string
	// Quiet is how long the pods and a decision must stay the same before the guard acts.
	Quiet time.Duration
	// Updates makes the guard replace outdated pods.
	Updates bool
	Log     *slog.Logger

	// last is the decision about lastPods, which has lasted from since.
	last     decision
	lastPods []pod
	since    time.Time
	// isCounted is the state of the guard's label, or nil if that is unknown.
	isCounted *bool
	// lastReason is the last reason for waiting in the log.
	lastReason string
	// readyAt is the end of the last round, or nil if that round allowed no eviction.
	readyAt atomic.Pointer[time.Time]
}

// Ready returns nil if all pods are up to date, and one of them may be evicted. It is safe for concurrent use.
func (g *Guard) Ready(context.Context) error {
	if at := g.readyAt.Load(); at == nil || time.Since(*at) > readyFor {
		return errors.New("no pod may be evicted now; the log has the reason")
	}
	return nil
}

// Run guards the pods until ctx ends.
func (g *Guard) Run(ctx context.Context) {
	for ctx.Err() == nil {
		reason, err := g.runRound(ctx)
		if err != nil {
			g.readyAt.Store(nil)
			g.lastPods = nil // the quiet time starts again
			reason = "a request to Kubernetes failed: " + err.Error()
		}
		if reason != "" && reason != g.lastReason && ctx.Err() == nil {
			g.Log.Info("no pod may stop", "reason", reason, "override", "kubectl delete pod NAME")
		}
		g.lastReason = reason
		retry.Pause(ctx, roundEvery)
	}
}

// runRound observes the cluster, and takes at most one step. It returns what the guard waits for, if that is more than time.
func (g *Guard) runRound(ctx context.Context) (reason string, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	// The budget is read first, so the pods show each eviction that it has allowed.
	isClosed, errBudget := g.Kubernetes.isBudgetClosed(ctx, g.StatefulSet)
	isClosed = isClosed && g.isCounted != nil && !*g.isCounted
	pods, errPods := g.Kubernetes.readPods(ctx, g.StatefulSet)
	err = cmp.Or(errBudget, errPods)
	if err != nil {
		return "", errors.Join(err, g.allowEviction(ctx, false))
	}
	for i := range pods {
		pods[i].isOutdated = pods[i].isOutdated && g.Updates
	}
	hasChanged := !slices.Equal(pods, g.lastPods)
	if hasChanged { // an evicted pod could be back before the status has arrived
		err = g.allowEviction(ctx, false)
		if err != nil {
			return "", err
		}
	}
	v := view{pods: pods}
	v.status, v.statusErr = g.findStatus(ctx, pods)
	d := decide(v)
	if hasChanged || d != g.last {
		g.last, g.lastPods, g.since = d, pods, time.Now()
	}
	isQuiet := time.Since(g.since) >= g.Quiet
	err = g.allowEviction(ctx, isQuiet && d == decision{})
	switch {
	case err != nil:
		return "", err
	case d.replace.name == "":
		return d.waitFor, g.labelPods(ctx, v)
	case !d.replace.isRunning || isQuiet && isClosed: // a pod that keeps crashing is never quiet
		g.Log.Info("replacing an outdated pod", "pod", d.replace.name)
		return "", g.Kubernetes.deletePod(ctx, d.replace)
	case isQuiet:
		return "the disruption budget still allows an eviction, or has one in progress", nil
	}
	return "", nil
}

// labelPods moves pods that are down out of the disruption budget, and those that have recovered back into it.
func (g *Guard) labelPods(ctx context.Context, v view) error {
	for _, p := range v.pods {
		if shouldExclude(v, p) == p.isExcluded {
			continue
		}
		err := g.Kubernetes.setCounted(ctx, p, p.isExcluded)
		if err != nil {
			return err
		}
	}
	return nil
}

// allowEviction sets the guard's readiness and label.
func (g *Guard) allowEviction(ctx context.Context, isAllowed bool) error {
	if isAllowed {
		g.readyAt.Store(new(time.Now()))
	} else {
		g.readyAt.Store(nil)
	}
	if g.isCounted != nil && *g.isCounted == isAllowed {
		return nil
	}
	g.isCounted = nil // a request that fails may still take effect
	err := g.Kubernetes.setCounted(ctx, pod{name: g.Self}, isAllowed)
	if err != nil {
		return err
	}
	g.isCounted = &isAllowed
	if isAllowed {
		g.Log.Info("the cluster has all its copies, so one pod may stop")
	}
	return nil
}

// findStatus returns the status from the first pod whose masters have a leader.
func (g *Guard) findStatus(ctx context.Context, pods []pod) (*adminapi.Status, error) {
	problem := errors.New("no pod runs")
	for _, p := range pods {
		if !p.isRunning {
			continue
		}
		st, err := g.askStatus(ctx, p)
		if err != nil {
			problem = fmt.Errorf("status of pod %s: %w", p.name, err)
			continue
		}
		if st.Leader != "" {
			return &st, nil
		}
		problem = fmt.Errorf("status of pod %s: the masters have no leader", p.name)
	}
	return nil, problem
}

func (g *Guard) askStatus(ctx context.Context, p pod) (adminapi.Status, error) {
	access, errAccess := readValue(g.AccessKeyFile)
	secret, errSecret := readValue(g.SecretKeyFile)
	if err := cmp.Or(errAccess, errSecret); err != nil {
		return adminapi.Status{}, err
	}
	client := adminapi.Client{Addr: p.admin, Access: access, Secret: secret, Now: time.Now}
	if p.usesTLS {
		// The certificate does not name the pod. Like a kubelet, the guard trusts the address. The request has only a signature.
		client.TLS = &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return adminapi.OpStatus.Call(ctx, client, nil)
}
