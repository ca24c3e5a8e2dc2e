package s3api

import (
	"context"

	"catena/s3api/edge"
	"catena/s3api/internal/sse"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

func (a *API) copyObject(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	c, err := copyOf(req)
	if err != nil {
		return nil, err
	}
	if err := a.copyTagsAndLock(req, &c); err != nil {
		return nil, err
	}
	if c.Meta.Encryption, err = a.encryptionOf(req); err != nil {
		return nil, err
	}
	c.SourceBucket, c.SourceKey, c.SourceVersion = permitOf(req).Source()
	c.Turn = a.copyTurn(req)
	// As at Amazon, any storage class or encryption counts as a change, even the one that the object has.
	changes := c.ReplaceMeta || c.Meta.Headers.WebsiteRedirect != "" || req.Header.Get(classHeader) != "" ||
		c.Meta.Encryption.Mode != objects.Unencrypted || c.SourceCustomerKey != nil
	if !changes && c.SourceVersion == "" && c.SourceBucket == req.Bucket && c.SourceKey == req.Key {
		return nil, s3err.NewMessage(s3err.InvalidRequest, "This copy request is illegal because it is trying to copy an object to itself "+
			"without changing the object's metadata, storage class, website redirect location or encryption attributes.")
	}
	info, err := a.backend.Copy(ctx, c)
	if err != nil {
		return nil, backendError(req, err)
	}
	doc := &s3xml.CopyObject{ETag: info.ETag, LastModified: info.Modified, Checksum: info.Checksum}
	r := setIfNotEmpty(a.lifecycle.setExpiration(edge.XML(200, doc.AppendXML(nil)), req, &info), sourceVersionHeader, info.SourceVersion)
	return setWrittenVersion(a.setEncryption(r, req, info.Meta.Encryption), &info), nil
}

// copyTagsAndLock parses the tags and the lock of a copy. They do not depend on the metadata directive.
func (a *API) copyTagsAndLock(req *edge.Request, c *objects.Copy) (err error) {
	if c.ReplaceTags = req.Header.Get("x-amz-tagging-directive") == "REPLACE"; c.ReplaceTags {
		if c.Meta.Tags, err = parseTagHeader(req); err != nil {
			return err
		}
	}
	c.Meta.Lock, err = parseLockHeaders(req, a.cfg.Clock)
	return err
}

// copyOf parses a copy request except for its source, tags, lock and encryption.
func copyOf(req *edge.Request) (c objects.Copy, err error) {
	c = objects.Copy{Bucket: req.Bucket, Key: req.Key, Owner: permitOf(req).NewOwner(), MaxSize: maxCopySource}
	const directive = "x-amz-metadata-directive"
	if err := checkValue(directive, req.Header.Get(directive), "COPY", "REPLACE"); err != nil {
		return c, err
	}
	if c.ReplaceMeta = req.Header.Get(directive) == "REPLACE"; c.ReplaceMeta {
		if c.Meta, err = headerMeta(req); err != nil {
			return c, err
		}
	}
	c.Meta.ACL, c.ReplaceRedirect = string(permitOf(req).ACL()), true // these and the class are never copied
	c.Meta.StorageClass = storageClassOf(req)
	if c.Meta.Headers.WebsiteRedirect, err = redirectOf(req); err != nil {
		return c, err
	}
	if c.If, err = writeCondition(req); err != nil {
		return c, err
	}
	if c.Source, err = sourceCondition(req); err != nil {
		return c, err
	}
	if c.SourceCustomerKey, err = sse.SourceKey(req.Header); err != nil {
		return c, err
	}
	c.Algorithm, err = namedAlgorithm(req)
	return c, err
}

// copyLimits bounds how many copies work at once, because a request without a body is enough to start
// one. Reading keeps a processor busy, so copies that read get at most half of the processors, but
// always one. Cloning waits for the disks most of the time, and other requests wait for the same disks.
// One client network gets half of each limit.
func copyLimits(processors int) map[objects.CopyWork]*edge.Semaphore {
	read, clone := copyReaders(processors), max(16, processors)
	return map[objects.CopyWork]*edge.Semaphore{
		objects.ReadSource:  edge.NewSemaphore(read, max(1, read/2)),
		objects.CloneChunks: edge.NewSemaphore(clone, clone/2),
	}
}

// copyReaders returns how many copies may read at once.
func copyReaders(processors int) int { return max(1, processors/2) }

func (a *API) copyTurn(req *edge.Request) objects.Turn {
	return func(ctx context.Context, w objects.CopyWork) (end func(), err error) {
		return a.copies[w].Acquire(ctx, req)
	}
}
