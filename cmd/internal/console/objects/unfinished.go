package objects

import (
	"fmt"
	"time"

	"catena/cmd/internal/console/web"
)

const (
	listUploadsAction = "s3:ListBucketMultipartUploads"
	abortAction       = "s3:AbortMultipartUpload"
	abortEffect       = "A client that is still uploading will fail, and must start again. You will lose:"
)

// unfinished is an upload in parts that is neither complete nor aborted.
type unfinished struct {
	object
	ID            string
	Began         time.Time
	Size          int64
	IsSizeUnknown bool
}

// walkUploads calls visit for each unfinished upload below the folder. They have no size yet.
func (f folder) walkUploads(r *web.Request, visit func(unfinished) error) error {
	var afterKey, afterID string
	for {
		page, err := core(r).ListMultipartUploads(r.Context(), f.Bucket, f.Prefix, afterKey, afterID, "", maxBatch)
		if err != nil {
			return err
		}
		for _, u := range page.Uploads {
			if err := visit(unfinished{object: object{Bucket: f.Bucket, Key: u.Key}, ID: u.UploadID, Began: u.Initiated}); err != nil {
				return err
			}
		}
		if !page.IsTruncated {
			return nil
		}
		afterKey, afterID = page.NextKeyMarker, page.NextUploadIDMarker
	}
}

// measure adds up the parts.
func (u *unfinished) measure(r *web.Request) error {
	for after := 0; ; {
		page, err := core(r).ListObjectParts(r.Context(), u.Bucket, u.Key, u.ID, after, maxBatch)
		if err != nil {
			return err
		}
		for _, part := range page.ObjectParts {
			u.Size += part.Size
		}
		if !page.IsTruncated {
			return nil
		}
		after = page.NextPartNumberMarker
	}
}

// abortUploads aborts the unfinished uploads below the folder, and returns their number.
func (f folder) abortUploads(r *web.Request) (aborted int64, err error) {
	err = f.walkUploads(r, func(u unfinished) error {
		err := core(r).AbortMultipartUpload(r.Context(), u.Bucket, u.Key, u.ID)
		if err == nil {
			aborted++
		} else if web.Code(err) != "NoSuchUpload" {
			return fmt.Errorf("cannot abort the upload of %s: %w", web.Visible(u.Key), err)
		}
		return nil
	})
	return aborted, err
}

func abortUnfinished(r *web.Request, o object) error {
	back := folderOf(r).URL("space")
	if !r.Confirmed() {
		return r.Confirm(web.Confirmation{
			Title: "Abort the upload of " + o.Name() + "?", Text: abortEffect, Lost: []string{"the parts that have arrived"}, Action: "Abort", Back: back,
		})
	}
	if err := core(r).AbortMultipartUpload(r.Context(), o.Bucket, o.Key, r.FormValue("upload")); err != nil {
		return err
	}
	return r.Done(back, "Aborted the upload.")
}

func abortAllUnfinished(r *web.Request, f folder) error {
	if !r.Confirmed() {
		return r.Confirm(web.Confirmation{
			Title: "Abort all uploads to " + f.Name() + "?", Text: abortEffect, Lost: []string{"the parts of every unfinished upload"},
			Action: "Abort all", Back: f.URL("space"),
		})
	}
	aborted, err := f.abortUploads(r)
	b := bulk{verb: "Aborted", noun: "upload", progress: progress{Done: aborted}}
	return b.respond(r, f.URL("space"), err)
}
