package cluster

import (
	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/objects"
)

// presenter turns rows into what clients see of them. Their storage class depends on the cluster's settings for erasure coding.
type presenter struct {
	coding func() chain.Coding
}

// reportedClass returns the class that clients see for the class of a row. It is empty for STANDARD.
func (p presenter) reportedClass(class string) string {
	if class == tablet.ClassCoded && p.coding().IsStandard {
		return ""
	}
	return class
}

// listedOfRow returns an object of a listing. As in checksumOfRow, an invalid checksum counts as none.
func (p presenter) listedOfRow(key string, o *tablet.ListedObject) objects.Listed {
	l := objects.Listed{Key: key, ETag: o.ETag, Size: o.Size, Modified: millis(o.Modified), Owner: o.Owner, StorageClass: p.reportedClass(o.StorageClass)}
	if a := checksum.Algorithm(o.Algorithm); a.Valid() {
		l.Algorithm, l.ChecksumType = a, checksum.Type(o.ChecksumType)
	}
	if o.Meta != nil {
		l.Meta = new(metaOfRow(o.Meta))
		l.Meta.StorageClass = l.StorageClass
	}
	return l
}

func (p presenter) addVersion(page *objects.VersionPage, it *tablet.VersionItem) {
	if it.Object == nil {
		page.Prefixes = append(page.Prefixes, it.Key)
		return
	}
	page.Versions = append(page.Versions, objects.ListedVersion{
		Listed: p.listedOfRow(it.Key, it.Object), VersionID: it.VersionID, IsLatest: it.IsLatest, IsMarker: it.Object.DeleteMarker,
	})
}

func (p presenter) uploadOfRow(bucket, key string, id chain.ID128, u *tablet.Upload) objects.Upload {
	up := objects.Upload{
		Bucket: bucket, Key: key, ID: idText(id), Initiated: millis(u.Initiated), Meta: metaOfRow(&u.Meta),
		Algorithm: checksum.Algorithm(u.Algorithm), ChecksumType: checksum.Type(u.ChecksumType),
	}
	if !u.Meta.Code.IsZero() {
		up.Meta.StorageClass = p.reportedClass(tablet.ClassCoded)
	}
	return up
}
