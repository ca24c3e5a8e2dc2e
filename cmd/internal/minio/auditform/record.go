package auditform

import (
	"cmp"
	"maps"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"catena/cmd/internal/events/audithook"
	"catena/s3api/audit"
)

// Form encodes the records of one gateway.
type Form struct {
	// Cluster is the cluster's id, and Host the name of the gateway's machine.
	Cluster, Host string
}

type record struct {
	Version        string            `json:"version"`
	DeploymentID   string            `json:"deploymentid"`
	Time           time.Time         `json:"time"`
	Event          string            `json:"event"`
	Trigger        string            `json:"trigger"`
	API            api               `json:"api"`
	RemoteHost     string            `json:"remotehost,omitempty"`
	RequestID      string            `json:"requestID,omitempty"`
	UserAgent      string            `json:"userAgent,omitempty"`
	RequestPath    string            `json:"requestPath,omitempty"`
	RequestHost    string            `json:"requestHost,omitempty"`
	RequestQuery   map[string]string `json:"requestQuery,omitempty"`
	RequestHeader  map[string]string `json:"requestHeader,omitempty"`
	ResponseHeader map[string]string `json:"responseHeader,omitempty"`
	AccessKey      string            `json:"accessKey,omitempty"`
	ParentUser     string            `json:"parentUser,omitempty"`
	Catena         details           `json:"catena"`
}

// details has either an entry or a mark.
type details struct {
	Gateway string `json:"gateway"`
	*audit.Entry
	*audithook.Mark
}

type api struct {
	Name                string   `json:"name"`
	Bucket              string   `json:"bucket,omitempty"`
	Object              string   `json:"object,omitempty"`
	Objects             []object `json:"objects,omitempty"`
	Status              string   `json:"status,omitempty"`
	StatusCode          int      `json:"statusCode,omitempty"`
	Received            int64    `json:"rx"`
	Sent                int64    `json:"tx"`
	TimeToFirstByte     string   `json:"timeToFirstByte,omitempty"`
	TimeToFirstByteInNS string   `json:"timeToFirstByteInNS,omitempty"`
	TimeToResponse      string   `json:"timeToResponse,omitempty"`
	TimeToResponseInNS  string   `json:"timeToResponseInNS,omitempty"`
}

type object struct {
	Name    string `json:"objectName"`
	Version string `json:"versionId,omitempty"`
}

// names has the operations for which MinIO does not use Amazon's name.
var names = map[string]string{
	"CreateBucket": "PutBucket", "DeleteObjects": "DeleteMultipleObjects", "ListObjects": "ListObjectsV1", "PostObject": "PostPolicyBucket",
	"CreateMultipartUpload": "NewMultipartUpload", "UploadPart": "PutObjectPart", "UploadPartCopy": "CopyObjectPart", "ListParts": "ListObjectParts",
	"GetBucketLifecycleConfiguration": "GetBucketLifecycle", "PutBucketLifecycleConfiguration": "PutBucketLifecycle",
	"GetBucketNotificationConfiguration": "GetBucketNotification", "PutBucketNotificationConfiguration": "PutBucketNotification",
	"GetObjectLockConfiguration": "GetBucketObjectLockConfig", "PutObjectLockConfiguration": "PutBucketObjectLockConfig",
	"GetBucketReplication": "GetBucketReplicationConfig", "PutBucketReplication": "PutBucketReplicationConfig", "DeleteBucketReplication": "DeleteBucketReplicationConfig",
	"GetBucketAcl": "GetBucketACL", "PutBucketAcl": "PutBucketACL", "GetObjectAcl": "GetObjectACL", "PutObjectAcl": "PutObjectACL",
	"PurgeObject": "DeleteObject", "PurgeBucket": "DeleteBucket", "ListenBucketNotification": "ListenNotification",
}

// Entry returns the line for an entry.
func (f Form) Entry(e *audit.Entry) []byte {
	r := record{
		Time: e.Time, Trigger: "incoming", RemoteHost: e.Remote, RequestID: e.RequestID, Catena: details{Entry: e},
		API: api{Name: nameOf(e), Status: http.StatusText(e.Status), StatusCode: e.Status, Received: e.Received, Sent: e.Sent},
	}
	r.API.Bucket, r.API.Object = splitARN(e.Resource)
	for _, v := range e.Keys {
		_, key := splitARN(v.Resource)
		r.API.Objects = append(r.API.Objects, object{key, v.Version})
	}
	// Anybody can name a key, so MinIO's fields have only one that the request has proved.
	if e.Principal != audit.Unknown || e.Status < http.StatusBadRequest {
		r.AccessKey, r.ParentUser = e.AccessKey, cmp.Or(e.Person, ownerOf(e))
	}
	if x := e.HTTP; x != nil {
		r.UserAgent, r.RequestPath, r.RequestHost = x.RequestHeader["User-Agent"], x.Path, x.Host
		r.RequestQuery, r.RequestHeader, r.ResponseHeader = x.Query, x.RequestHeader, maps.Clone(x.ResponseHeader)
		if etag, ok := r.ResponseHeader["ETag"]; ok {
			r.ResponseHeader["ETag"] = strings.Trim(etag, `"`)
		}
		r.API.TimeToFirstByte, r.API.TimeToFirstByteInNS = nanoseconds(x.FirstByte)
		r.API.TimeToResponse, r.API.TimeToResponseInNS = nanoseconds(x.Total)
		if x.Bucket != "" { // the verdict may be about another resource, such as the source of a copy
			r.API.Bucket, r.API.Object = x.Bucket, x.Key
		}
	}
	return f.encode(r)
}

// Mark returns the line for a mark.
func (f Form) Mark(m audithook.Mark) []byte {
	name := "Audit" + string(m.Kind)
	return f.encode(record{Time: time.Now().UTC(), Event: "catena:" + name, Trigger: "catena:" + name, API: api{Name: name}, Catena: details{Mark: &m}})
}

// Header returns MinIO's headers for a body with that many records.
func (f Form) Header(records int) map[string]string {
	return map[string]string{"X-Minio-Deployment-Id": f.Cluster, "X-Minio-Webhook-Payload-Count": strconv.Itoa(records)}
}

func (f Form) encode(r record) []byte {
	r.Version, r.DeploymentID, r.Catena.Gateway = "1", f.Cluster, f.Host
	line, _ := audit.EncodeLine(r) // only a time after the year 9999 fails
	return line
}

// adminPath matches the admin routes that MinIO names after their path, such as add-user.
var adminPath = regexp.MustCompile(`^/minio/admin/v3/([a-z]+(?:-[a-z]+)+)$`)

// nameOf returns MinIO's name for the operation. A call of IAM or STS has the name of its action, such as AssumeRole.
func nameOf(e *audit.Entry) string {
	_, action, _ := strings.Cut(e.Action, ":")
	if e.Operation == "QueryAPI" && action != "" {
		return action
	}
	if e.Operation == "MinIOAdmin" && action != "" && e.HTTP != nil { // without an action, the client may have invented the path
		return cmp.Or(adminName(e.HTTP.Path), e.Operation)
	}
	return cmp.Or(names[e.Operation], e.Operation)
}

// adminName returns "" for a path that does not match adminPath.
func adminName(path string) (name string) {
	m := adminPath.FindStringSubmatch(path)
	if m == nil {
		return ""
	}
	for word := range strings.SplitSeq(m[1], "-") {
		name += strings.ToUpper(word[:1]) + word[1:]
	}
	return name
}

// ownerOf returns the name of the user whose key has signed, unless that is the key's id.
func ownerOf(e *audit.Entry) string {
	_, path, _ := strings.Cut(e.Principal, ":user/")
	name := path[strings.LastIndex(path, "/")+1:]
	if name == e.AccessKey {
		return ""
	}
	return name
}

// splitARN returns empty strings unless the ARN is that of a bucket or an object.
func splitARN(arn string) (bucket, key string) {
	path, ok := strings.CutPrefix(arn, "arn:aws:s3:::")
	if !ok || path == "*" {
		return "", ""
	}
	bucket, key, _ = strings.Cut(path, "/")
	return bucket, key
}

// nanoseconds returns a duration with its unit, and without.
func nanoseconds(d time.Duration) (string, string) {
	n := strconv.FormatInt(d.Nanoseconds(), 10)
	return n + "ns", n
}
