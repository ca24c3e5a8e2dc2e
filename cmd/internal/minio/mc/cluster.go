package mc

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"catena/cmd/internal/base/buildinfo"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
	"catena/s3api/policy"
	"catena/s3api/quota"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// usageTimeout limits the count of objects, because scripts call `mc admin info` to wait for a server.
const usageTimeout = 2 * time.Second

// Cluster executes the requests that are not about identities. It neither authorizes nor audits them.
type Cluster interface {
	Status(context.Context) (adminapi.Status, error)
	Usage(context.Context, adminapi.UsageRequest) (adminapi.UsageResponse, error)
	BucketQuota(ctx context.Context, bucket string) (int64, error)
	SetBucketQuota(ctx context.Context, bucket string, limit int64) error
}

// require authorizes an action on the cluster. The resource is only for the audit log.
func (c *call) require(action access.ClusterAction, resource string) error {
	caller, err := c.Directory.Identify(c.ctx, c.req.Principal)
	if err != nil {
		return err
	}
	d := c.Authorizer.DecideClusterWith(caller, action, c)
	c.permit.results = []query.Result{{Action: string(action), Resource: resource, Decision: d}}
	if d.Effect != policy.Allow {
		return iam.Errorf(s3err.AccessDenied, "User: %s is not authorized to perform: %s", caller.Principal.ARN, action)
	}
	return nil
}

// requireForBucket is require for the bucket in the path or the query, which it returns.
func (c *call) requireForBucket(action access.ClusterAction) (string, error) {
	bucket := cmp.Or(bucketInPath(c.req.Path), strings.TrimSuffix(c.param("bucket"), "/"))
	if err := route.ValidBucketName(bucket); err != nil {
		return "", err
	}
	return bucket, c.require(action, route.ARN(bucket, ""))
}

func setQuota(c *call) (any, error) {
	bucket, err := c.requireForBucket(access.ManageCluster)
	if err != nil {
		return nil, err
	}
	var in struct {
		Quota, Size, Rate, Requests uint64
		QuotaType                   string
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	limit := cmp.Or(in.Size, in.Quota)
	if limit > quota.Max || in.Rate != 0 || in.Requests != 0 || cmp.Or(in.QuotaType, "hard") != "hard" {
		return nil, invalid("Only a hard quota on the size is supported, of up to 1 EiB.")
	}
	return nil, c.Cluster.SetBucketQuota(c.ctx, bucket, int64(limit))
}

func showQuota(c *call) (any, error) {
	bucket, err := c.requireForBucket(access.ViewCluster)
	if err != nil {
		return nil, err
	}
	limit, err := c.Cluster.BucketQuota(c.ctx, bucket)
	if limit == 0 {
		return object{}, err
	}
	return object{"quota": limit, "size": limit, "quotatype": "hard"}, err
}

// showCluster presents all stores as one erasure set, whose parity is the number of further copies.
func showCluster(c *call) (any, error) {
	if err := c.require(access.ViewCluster, "*"); err != nil {
		return nil, err
	}
	st, err := c.Cluster.Status(c.ctx)
	if err != nil {
		return nil, s3err.New(s3err.ServiceUnavailable).WithCause(err)
	}
	drives, total, online := map[string][]object{}, 0, 0
	for _, s := range st.Stores {
		if s.State == "replaced" {
			continue
		}
		drive := object{"endpoint": s.Host + s.Path, "path": s.Path, "uuid": s.ID, "state": "offline", "disk_index": total}
		if total++; s.Alive {
			drive["state"] = "ok"
			online++
		}
		if s.Space != nil {
			drive["totalspace"], drive["usedspace"], drive["availspace"] = s.Space.Used+s.Space.Free, s.Space.Used, s.Space.Free
		}
		drives[s.Node] = append(drives[s.Node], drive)
	}
	out := c.describeUsage()
	out["mode"], out["deploymentID"], out["servers"] = "online", st.Cluster, c.describeServers(st, drives)
	if arns, err := c.Targets.ARNs(c.ctx); err == nil && len(arns) > 0 { // the drives matter most while the index is away
		out["sqsARN"] = arns
	}
	out["backend"] = object{
		"backendType": "Erasure", "onlineDisks": online, "offlineDisks": total - online, "standardSCParity": max(st.Factor-1, 0),
		"totalSets": []int{1}, "totalDrivesPerSet": []int{total},
	}
	return out, nil
}

// describeServers knows the version and the uptime only of this server.
func (c *call) describeServers(st adminapi.Status, drives map[string][]object) (servers []object) {
	nodes, states := st.Nodes, map[string]string{}
	if len(nodes) == 0 {
		nodes = []adminapi.Node{{Address: c.req.Host, Alive: true}}
	}
	for _, n := range nodes {
		if states[n.Address] = "offline"; n.Alive {
			states[n.Address] = "online"
		}
		server := object{"endpoint": n.Address, "state": states[n.Address], "drives": drives[n.ID], "poolNumber": 1, "version": "Catena"}
		if n.ID == st.Node {
			server["version"], server["uptime"], server["network"] = "Catena "+buildinfo.Get().Version, int(time.Since(c.started).Seconds()), states
		}
		servers = append(servers, server)
	}
	return servers
}

func (c *call) describeUsage() object {
	buckets, u, err := c.totalUsage()
	if err != nil {
		return object{"usage": object{"error": err.Error()}}
	}
	return object{
		"buckets": object{"count": buckets}, "objects": object{"count": u.Objects}, "versions": object{"count": u.Versions},
		"deletemarkers": object{"count": u.Markers}, "usage": object{"size": u.Bytes},
	}
}

// totalUsage counts the bytes of noncurrent versions in Bytes.
func (c *call) totalUsage() (buckets int, total adminapi.Usage, err error) {
	ctx, cancel := context.WithTimeout(c.ctx, usageTimeout)
	defer cancel()
	for after := ""; ; {
		page, err := c.Cluster.Usage(ctx, adminapi.UsageRequest{After: after})
		if err != nil {
			return 0, total, err
		}
		for _, b := range page.Buckets {
			if b.Usage == nil {
				return 0, total, errors.New("not all buckets are counted yet; see `catena du`")
			}
			buckets++
			total.Objects += b.Usage.Objects
			total.Versions += b.Usage.Versions
			total.Markers += b.Usage.Markers
			total.Bytes += b.Usage.Bytes + b.Usage.VersionBytes
		}
		if after = page.Next; after == "" {
			return buckets, total, nil
		}
	}
}
