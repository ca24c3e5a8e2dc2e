package objects

import (
	"context"
	"iter"
)

// UploadLister is the part of Backend that AllUploads needs.
type UploadLister interface {
	ListUploads(ctx context.Context, r ListUploads) (UploadPage, error)
}

// AllUploads returns the uploads of a page and of all that follow it. An error ends the sequence.
func AllUploads(ctx context.Context, b UploadLister, first ListUploads) iter.Seq2[Upload, error] {
	return func(yield func(Upload, error) bool) {
		for list := first; ; {
			page, err := b.ListUploads(ctx, list)
			if err != nil {
				yield(Upload{}, err)
				return
			}
			for _, u := range page.Uploads {
				if !yield(u, nil) {
					return
				}
			}
			if !page.Truncated {
				return
			}
			list.AfterKey, list.AfterUpload = page.NextKey, page.NextUpload
		}
	}
}
