package buckets

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
	"catena/s3api/bucketsetting"
	"catena/s3api/policy"
	"catena/s3api/s3xml"
)

const (
	pageSize = 50
	// countTime is how long a page waits for sizes. The first count of a large bucket continues when the page refreshes.
	countTime = 2 * time.Second
)

type row struct {
	Name    string
	Created time.Time `xml:"CreationDate"`
	// Folder is set if the user's policies name only a part of the bucket.
	Folder                          string
	IsPublic, IsVersioned, IsLocked bool
	Size                            adminapi.BucketUsage
}

type listing struct {
	Rows []row  `xml:"Buckets>Bucket"`
	Next string `xml:"ContinuationToken"`
}

type listPage struct {
	listing
	Search                          string
	MayList, IsLaterPage, IsPending bool
	Connect                         connection
}

func (a area) list(r *web.Request) error {
	p := listPage{Search: strings.ToLower(strings.TrimSpace(r.FormValue("search"))), IsLaterPage: r.FormValue("after") != "", Connect: connectionOf(r)}
	err := r.Require("s3:ListAllMyBuckets", "")
	if p.MayList = err == nil; p.MayList {
		p.listing, err = listBuckets(r, p.Search, r.FormValue("after"))
	} else if web.IsDenied(err) {
		p.Rows, err = namedInPolicies(r), nil
	}
	if err != nil {
		return err
	}
	var buckets []bucket
	for _, row := range p.Rows {
		buckets = append(buckets, bucket{Request: r, Name: row.Name})
	}
	sizes := a.sizes(r.Context(), buckets...)
	for i, b := range buckets {
		row := &p.Rows[i]
		row.Size, row.IsPublic, row.IsVersioned = sizes[b.Name], b.isPublic(), b.versioning().Value.Status == enabled
		row.IsLocked = row.IsVersioned && b.lock().IsSet
		p.IsPending = p.IsPending || row.Size.Pending
	}
	return r.Render("buckets", p)
}

func listBuckets(r *web.Request, prefix, token string) (listing, error) {
	q := url.Values{"max-buckets": {strconv.Itoa(pageSize)}, "prefix": {prefix}}
	if token != "" {
		q.Set("continuation-token", token)
	}
	resp, err := r.Send(r.Context(), "s3", http.MethodGet, "/?"+strings.ReplaceAll(q.Encode(), "+", "%20"), http.Header{}, nil)
	if err != nil {
		return listing{}, err
	}
	defer resp.Body.Close()
	return decodeXML[listing](resp.Body)
}

// namedInPolicies returns the buckets and folders that the user's own policies spell out. It reveals no other name.
func namedInPolicies(r *web.Request) (rows []row) {
	id := r.User.Identity
	var paths []string
	for _, p := range slices.Concat(id.Policies, id.SessionPolicies, id.KeyPolicies) {
		paths = append(paths, p.Policy.Folders(id)...)
	}
	slices.Sort(paths)
	shown := "" // the last path that has a row; it covers those below it
	for _, path := range slices.Compact(paths) {
		name, folder, _ := strings.Cut(path, "/")
		b, err := newBucket(r, name)
		if err != nil || len(rows) == adminapi.MaxUsageBuckets || shown != "" && strings.HasPrefix(path, shown) || !b.mayUse(folder) || b.isMissing() {
			continue
		}
		rows, shown = append(rows, row{Name: name, Folder: folder}), path
	}
	return rows
}

// mayUse reports whether the user may list a folder, or upload into it.
func (b bucket) mayUse(folder string) bool {
	return slices.ContainsFunc([]access.Simulation{
		{Action: "s3:ListBucket", Bucket: b.Name, Keys: policy.Keys{"s3:prefix": {folder}, "s3:delimiter": {"/"}}},
		{Action: "s3:PutObject", Bucket: b.Name, Key: folder + "file"},
	}, func(s access.Simulation) bool {
		d, err := b.DecideS3(s)
		return err != nil || d.Effect == policy.Allow // an outage must not look like a missing bucket
	})
}

// isMissing reports whether the user can tell that the bucket does not exist.
func (b bucket) isMissing() bool {
	return web.Code(read(b, location, decodeXML[string]).Err) == "NoSuchBucket"
}

// sizes returns the usage of those buckets that the user may list in full. Uploads need the right to list those.
func (a area) sizes(ctx context.Context, buckets ...bucket) map[string]adminapi.BucketUsage {
	var names []string
	for _, b := range buckets {
		if b.May("ListBucket") {
			names = append(names, b.Name)
		}
	}
	if len(names) == 0 { // that request would be for all buckets
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	out, err := a.usage(ctx, adminapi.UsageRequest{Buckets: names})
	sizes := map[string]adminapi.BucketUsage{}
	for i, name := range names {
		if err != nil {
			sizes[name] = adminapi.BucketUsage{Error: web.Message(err)}
		} else {
			sizes[name] = out.Buckets[i]
		}
	}
	for _, b := range buckets {
		if size, ok := sizes[b.Name]; ok && !b.May("ListBucketMultipartUploads") {
			size.Uploads = nil
			sizes[b.Name] = size
		}
	}
	return sizes
}

// open goes to a bucket or folder that is not listed.
func open(r *web.Request) error {
	name, folder, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(r.FormValue("path")), "s3://"), "/")
	if _, err := newBucket(r, name); err != nil {
		return err
	}
	if folder != "" && !strings.HasSuffix(folder, "/") {
		folder += "/"
	}
	return r.Redirect(web.URL("objects", "bucket", name, "prefix", folder))
}

func create(r *web.Request) error {
	b, err := newBucket(r, strings.TrimSpace(r.FormValue("name")))
	if err != nil {
		return err
	}
	// CreateBucket succeeds for a bucket that the account has already, and the form would then change its versioning.
	if b.versioning().Err == nil {
		return web.Errorf(http.StatusConflict, "The bucket %s exists already.", b.Name)
	}
	header, history := http.Header{}, r.FormValue("history")
	if history == "locked" {
		header.Set("x-amz-bucket-object-lock-enabled", "true")
	}
	if _, _, err := b.call(http.MethodPut, "", header, nil); err != nil {
		return err
	}
	if history == "versioned" {
		if err := b.write(bucketsetting.Versioning, nil, (&s3xml.VersioningConfiguration{Status: enabled}).AppendXML(nil)); err != nil {
			return web.Errorf(http.StatusConflict, "The bucket %s was created, but it does not keep versions. %s", b.Name, web.Message(err))
		}
	}
	return r.Done(web.URL("objects", "bucket", b.Name), "Created bucket "+b.Name+".")
}

func remove(b bucket) error {
	if !b.Confirmed() {
		return b.Confirm(web.Confirmation{
			Title: "Delete bucket " + b.Name + "?", Text: "This works only if the bucket has no objects, old versions or delete markers. You will lose:",
			Lost:   []string{"Its policy, lifecycle rules, CORS rules, tags and unfinished uploads", "Its name, which any account can then take"},
			Action: "Delete bucket", Phrase: b.Name, Back: b.settingsURL(),
		})
	}
	if _, _, err := b.call(http.MethodDelete, "", nil, nil); err != nil {
		return err
	}
	return b.Done("buckets", "Deleted bucket "+b.Name+".")
}
