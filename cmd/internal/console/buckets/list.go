package buckets

import (
	"context"
	"crypto/rand"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
	"catena/s3api/bucketsetting"
	"catena/s3api/policy"
	"catena/s3api/route"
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
	Folder                string
	Openings              []badge
	IsVersioned, IsLocked bool
	Size                  adminapi.BucketUsage
}

type listing struct {
	Rows []row  `xml:"Buckets>Bucket"`
	Next string `xml:"ContinuationToken"`
}

type listPage struct {
	Rows []row
	// Previous and Next are the addresses of those pages, if there are any.
	Previous, Next string
	// First and Last are the numbers of the outer rows among all Total.
	First, Last, Total            int
	Search                        string
	MayList, MayCreate, IsPending bool
	Connect                       connection
}

// selectPage keeps the rows that match the search and follow a name, up to a page.
func (p *listPage) selectPage(after string) {
	matches := web.Matcher(p.Search)
	all := slices.DeleteFunc(p.Rows, func(r row) bool { return !matches(r.Name) })
	slices.SortFunc(all, func(a, b row) int { return web.CompareNames(a.Name, b.Name) })
	pageAt := func(i int) string {
		if i <= 0 {
			return web.URL("buckets", "search", p.Search)
		}
		return web.URL("buckets", "search", p.Search, "after", all[i-1].Name)
	}
	start := slices.IndexFunc(all, func(r row) bool { return web.CompareNames(r.Name, after) > 0 })
	if start < 0 { // the buckets of that page are gone
		start = max(len(all)-pageSize, 0)
	}
	end := min(start+pageSize, len(all))
	if start > 0 {
		p.Previous = pageAt(start - pageSize)
	}
	if end < len(all) {
		p.Next = pageAt(end)
	}
	p.Rows = all[start:end]
	p.First, p.Last, p.Total = start+1, end, len(all)
}

func (cfg *Config) list(r *web.Request) error {
	p := listPage{Search: strings.ToLower(strings.TrimSpace(r.FormValue("search")))}
	var err error
	p.Rows, p.MayList, err = knownBuckets(r)
	if err != nil {
		return err
	}
	p.MayCreate = mayCreate(r)
	if len(p.Rows) == 0 {
		p.Connect = connectionOf(r, nil)
	}
	if p.MayList {
		p.selectPage(r.FormValue("after"))
	}
	r.RememberPlace(web.URL("buckets", "search", p.Search, "after", r.FormValue("after")))
	var buckets []bucket
	for _, row := range p.Rows {
		buckets = append(buckets, bucket{Request: r, Name: row.Name})
	}
	sizes := cfg.sizes(r.Context(), buckets...)
	for i, b := range buckets {
		row := &p.Rows[i]
		row.Size, row.Openings, row.IsVersioned = sizes[b.Name], b.publicAccess().Openings(), b.versioning().Value.Status == enabled
		row.IsLocked = row.IsVersioned && b.lock().IsSet
		p.IsPending = p.IsPending || row.Size.Pending
	}
	return r.Render("buckets", p)
}

// knownBuckets returns the buckets of the account if the user may list them, and otherwise those that their policies name.
func knownBuckets(r *web.Request) (rows []row, mayList bool, err error) {
	err = r.Require("s3:ListAllMyBuckets", "")
	if web.IsDenied(err) {
		return namedInPolicies(r), false, nil
	}
	if err != nil {
		return nil, false, err
	}
	rows, err = listBuckets(r)
	return rows, true, err
}

// listBuckets returns all buckets of the account, sorted. Only the details of a row are costly.
func listBuckets(r *web.Request) (rows []row, err error) {
	var part listing
	for {
		part, err = listFrom(r, part.Next)
		rows = append(rows, part.Rows...)
		if err != nil || part.Next == "" {
			return rows, err
		}
	}
}

func listFrom(r *web.Request, token string) (listing, error) {
	q := url.Values{"max-buckets": {"1000"}}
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
	shown := "" // the last path that has a row; it covers those below it
	for _, path := range r.NamedFolders() {
		name, folder, _ := strings.Cut(path, "/")
		b, err := newBucket(r, name)
		if err != nil || len(rows) == adminapi.MaxUsageBuckets || shown != "" && strings.HasPrefix(path, shown) || !b.mayUse(folder) || b.isMissing() {
			continue
		}
		rows, shown = append(rows, row{Name: name, Folder: folder}), path
	}
	return rows
}

// mayCreate reports whether the user may create a bucket with any name, or with a free one that a policy has in mind.
func mayCreate(r *web.Request) bool {
	id := r.User.Identity
	names := []string{strings.ToLower(rand.Text())}
	for _, p := range slices.Concat(id.Policies, id.SessionPolicies, id.KeyPolicies) {
		names = append(names, p.Policy.SampleBuckets(id)...)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		b := bucket{Request: r, Name: name}
		return b.May("CreateBucket") && (name == names[0] || !b.exists())
	})
}

// exists reports whether the user can tell that the bucket exists.
func (b bucket) exists() bool {
	return route.ValidBucketName(b.Name) == nil && read(b, location, decodeXML[string]).IsSet
}

// mayUse reports whether the user may list a folder, or upload into it.
func (b bucket) mayUse(folder string) bool { return b.mayListIn(folder) || b.mayUploadTo(folder) }

func (b bucket) mayListIn(folder string) bool {
	return b.mayTry(access.Simulation{Action: "s3:ListBucket", Bucket: b.Name, Keys: policy.Keys{"s3:prefix": {folder}, "s3:delimiter": {"/"}}})
}

func (b bucket) mayUploadTo(folder string) bool {
	return b.mayTry(access.Simulation{Action: "s3:PutObject", Bucket: b.Name, Key: folder + anyFile})
}

func (b bucket) mayTry(s access.Simulation) bool {
	d, err := b.DecideS3(s)
	return err != nil || d.Effect == policy.Allow // an outage must not look like a missing bucket
}

// isMissing reports whether the user can tell that the bucket does not exist.
func (b bucket) isMissing() bool {
	return web.Code(read(b, location, decodeXML[string]).Err) == "NoSuchBucket"
}

// sizes returns the usage of those buckets that the user may list in full. Uploads need the right to list those.
func (cfg *Config) sizes(ctx context.Context, buckets ...bucket) map[string]adminapi.BucketUsage {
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
	out, err := cfg.Usage(ctx, adminapi.UsageRequest{Buckets: names})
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
