package message

import (
	"cmp"
	"net/url"
	"slices"

	"catena/cmd/internal/events/target"
)

type minioRecord struct {
	header
	Request struct {
		Principal string `json:"principalId"`
		Range     string `json:"range,omitempty"`
		Region    string `json:"region"`
		SourceIP  string `json:"sourceIPAddress"`
	} `json:"requestParameters"`
	Response struct {
		HostID       string `json:"x-amz-id-2"`
		RequestID    string `json:"x-amz-request-id"`
		DeploymentID string `json:"x-minio-deployment-id"`
		Endpoint     string `json:"x-minio-origin-endpoint"`
	} `json:"responseElements"`
	S3     subject[minioObject] `json:"s3"`
	Client struct {
		Host      string `json:"host"`
		Port      string `json:"port"`
		UserAgent string `json:"userAgent"`
	} `json:"source"`
}

type minioObject struct {
	Key         string            `json:"key"`
	Size        int64             `json:"size,omitempty"`
	ETag        string            `json:"eTag,omitempty"`
	ContentType string            `json:"contentType,omitempty"`
	Metadata    map[string]string `json:"userMetadata,omitempty"`
	VersionID   string            `json:"versionId,omitempty"`
	Sequencer   string            `json:"sequencer"`
}

// minioHead returns the envelope up to its record.
func minioHead(e *Event) []byte {
	return slices.Concat([]byte(`{"EventName":"`+e.Name.In(target.MinIO)+`","Key":`), marshal(e.Bucket+"/"+e.Key), []byte(`,"Records":[`))
}

func (s Site) minioRecord(e *Event) *minioRecord {
	r := &minioRecord{header: header{
		Version: "2.0", Source: "minio:s3", Region: s.Region, Time: e.Time.UTC().Format(timeLayout),
		Name: e.Name.In(target.MinIO), User: identity{e.Principal},
	}}
	r.Request.Principal, r.Request.Range, r.Request.Region, r.Request.SourceIP = e.Principal, e.Range, s.Region, e.SourceIP
	r.Response.HostID, r.Response.RequestID = s.DeploymentID, e.RequestID
	r.Response.DeploymentID, r.Response.Endpoint = s.DeploymentID, cmp.Or(s.Endpoint, e.Endpoint) // a writer chooses e.Endpoint
	r.Client.Host, r.Client.UserAgent = e.SourceIP, e.UserAgent
	if e.Name.isExpiration() { // MinIO's consumers tell expiry from a delete by this text
		r.Client.UserAgent = "Internal: [ILM-Expiry]"
	}

	o := minioObject{Key: url.QueryEscape(e.Key), VersionID: e.VersionID, Sequencer: e.Sequencer}
	if !e.Name.isRemovalOrMarker() {
		o.Size, o.ETag, o.ContentType, o.Metadata = e.Size, e.ETag, e.ContentType, e.Metadata
	}
	r.S3 = subject[minioObject]{SchemaVersion: "1.0", RuleID: "Config", Bucket: newBucket(e.Bucket, e.Principal), Object: o}
	return r
}

// AppendListenRecord appends the record of MinIO's listen stream, in which the key is not escaped for URLs.
func (s Site) AppendListenRecord(dst []byte, e *Event) []byte {
	r := s.minioRecord(e)
	r.S3.Object.Key = e.Key
	return append(dst, marshal(r)...)
}
