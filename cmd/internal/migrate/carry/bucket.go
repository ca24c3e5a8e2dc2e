package carry

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/bucketspec"
	"catena/cmd/internal/minio/dialect"
	"catena/s3api/bucketsetting"
	"catena/s3api/policy"
	"catena/s3api/s3xml"
)

// parallelReads is how many settings of a bucket are read at once.
const parallelReads = 5

// value is a store's answer about a setting. Its zero value means "not set".
type value struct {
	isUnsupported, isDenied bool
	// refusal is any other definite error.
	refusal error
	doc     *element
	policy  string
}

// parseSetting returns an error for every response that does not clearly state the setting or its absence.
func parseSetting(s *setting, res response) (value, error) {
	doc := &element{}
	isXML := res.isOK() && xml.Unmarshal(res.body, doc) == nil
	switch {
	case res.isDenied():
		return value{isDenied: true}, nil
	case res.status == http.StatusNotImplemented, slices.Contains([]string{"NotImplemented", "MethodNotAllowed", "UnsupportedArgument"}, res.Code):
		return value{isUnsupported: true}, nil
	case isXML && doc.name() == "ListBucketResult": // the store has ignored the query
		return value{isUnsupported: true}, nil
	case res.status == http.StatusNotFound && s.NotSet != "" && strings.HasPrefix(res.Code, string(s.NotSet)), res.status == http.StatusNoContent:
		return value{}, nil
	case res.status == http.StatusNotFound && len(res.body) == 0 && (s == bucketsetting.CORS || s == bucketsetting.Lifecycle):
		return value{}, nil // Garage's answer; a missing bucket or a wrong route also fails the other reads
	case s.Root == "" && res.isOK() && json.Valid(res.body):
		return value{policy: dialect.Sorted(string(res.body))}, nil
	case s.Root != "" && isXML && strings.Contains(doc.name(), s.Root):
		return value{doc: doc}, nil
	case res.isRefusal():
		return value{refusal: res.err()}, nil
	}
	return value{}, res.err()
}

// problem returns why the source has not told a setting, or "".
func (v *value) problem() string {
	switch {
	case v.isDenied:
		return deniedAtSource
	case v.refusal != nil:
		return "the source does not return it: " + v.refusal.Error()
	}
	return ""
}

func (e endpoint) readSettings(ctx context.Context, bucket string, all []*setting) (map[*setting]*value, error) {
	values := map[*setting]*value{}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for _, s := range all {
		v := &value{}
		values[s] = v
		group.Go(func() error {
			res, err := e.do(ctx, settingRequest(bucket, s.Query))
			if err == nil {
				*v, err = parseSetting(s, res)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", s.Name, err)
			}
			return nil
		})
	}
	return values, group.Wait()
}

// bucketRun is one call of Bucket.
type bucketRun struct {
	*Carrier
	Result
	mode         Mode
	bucket       string
	from         product
	source, here map[*setting]*value
	// failed has the settings that have not arrived at all.
	failed []*setting
}

// Bucket carries the settings of a bucket.
func (c *Carrier) Bucket(ctx context.Context, mode Mode, name string) (_ Result, err error) {
	r := &bucketRun{Carrier: c, mode: mode, bucket: name}
	if r.from, err = c.identify(ctx); err != nil {
		return Result{}, err
	}
	if err := r.checkOwner(ctx); err != nil {
		return Result{}, err
	}
	if r.source, err = c.sourceAPI.readSettings(ctx, name, bucketsetting.All); err != nil {
		return Result{}, fmt.Errorf("read the settings of %s at the source: %w", name, err)
	}
	if err := r.readTarget(ctx); err != nil {
		return Result{}, fmt.Errorf("read the settings of %s here: %w", name, err)
	}
	r.dropOwnGrants()
	if err := r.dropCoding(ctx); err != nil {
		return Result{}, err
	}
	if err := r.carryAll(ctx); err != nil {
		return r.Result, err
	}
	for _, s := range bucketsetting.All {
		if s.IsMigrated() {
			continue
		}
		if v := r.source[s]; v.problem() != "" {
			r.reportSetting(s, v.problem())
		} else if v.doc != nil && v.doc.hasEffect() {
			r.reportSetting(s, r.whyNotCarried(s))
		}
	}
	if err := r.carryQuota(ctx); err != nil {
		return r.Result, fmt.Errorf("carry the quota of %s: %w", name, err)
	}
	r.checkPublicKMS()
	if r.source[bucketsetting.Website].normalize(bucketsetting.Website) != nil { // at Garage, the setting alone publishes the files
		r.note("Bucket %s is a website. Here it needs --website-address, and serves only public files: see docs/websites.md.", name)
	}
	hasDefault := r.source[bucketsetting.Encryption].normalize(bucketsetting.Encryption) != nil
	c.lacksDefault.Store(name, !hasDefault && r.here[bucketsetting.Encryption].normalize(bucketsetting.Encryption) == nil)
	if hasDefault {
		r.Notes = append(r.Notes, c.EncryptionNotes(name)...)
	}
	r.noteAccountBlock()
	r.noteProxies("The policy of bucket "+name, r.source[bucketsetting.Policy].policy)
	r.compareRegions(ctx)
	return r.Result, nil
}

// noteAccountBlock warns of a bucket that may be private at the source only through its account's public access block, which S3 does not show.
func (r *bucketRun) noteAccountBlock() {
	if r.from == minIO || r.from == catena || r.source[bucketsetting.AccessBlock].isUnsupported {
		return
	}
	p, err := policy.Parse(r.source[bucketsetting.Policy].policy, policy.BucketPolicy)
	hasPublicPolicy := err == nil && p.IsPublic()
	hasPublicACL := r.source[bucketsetting.ACL].normalize(bucketsetting.ACL) != nil
	if hasPublicPolicy || hasPublicACL {
		r.note("Bucket %s has a public policy or ACL. A public access block of the source's whole account does not move. "+
			"If the bucket relies on one, give it its own at the source.", r.bucket)
	}
}

// carryAll ends the compatibility with MinIO first and begins it last, because ACLs cannot be enabled during it.
func (r *bucketRun) carryAll(ctx context.Context) error {
	compatibility, err := r.sourceCompatibility(ctx)
	if err == nil && compatibility == bucketspec.Amazon {
		err = r.carryCompatibility(ctx, compatibility)
	}
	if err != nil {
		return fmt.Errorf("carry the compatibility of %s: %w", r.bucket, err)
	}
	for _, s := range carried {
		if err := r.carry(ctx, s); err != nil {
			return fmt.Errorf("set the %s of %s: %w", s.Name, r.bucket, err)
		}
	}
	if compatibility != bucketspec.MinIO {
		return nil
	}
	if err := r.carryCompatibility(ctx, compatibility); err != nil {
		return fmt.Errorf("carry the compatibility of %s: %w", r.bucket, err)
	}
	return nil
}

func (r *bucketRun) whyNotCarried(s *setting) string {
	if s == bucketsetting.Replication {
		return "it is not carried, because the source does not show the keys of its targets. After `finish`, end it at the source, " +
			"and run `catena replicate add " + r.bucket + " --to URL` for each target"
	}
	return "Catena does not have this feature"
}

const deniedAtSource = "the source does not let this key read it"

func (r *bucketRun) readTarget(ctx context.Context) (err error) {
	exists := true
	if r.mode == Plan {
		res, err := r.targetAPI.do(ctx, s3client.Request{Method: http.MethodHead, Bucket: r.bucket})
		if err != nil {
			return err
		}
		exists = res.status != http.StatusNotFound && res.status != http.StatusBadRequest // the engine lists an invalid name
	}
	if exists {
		r.here, err = r.targetAPI.readSettings(ctx, r.bucket, carried)
		for _, v := range r.here {
			err = cmp.Or(err, v.refusal)
		}
		return err
	}
	r.here = map[*setting]*value{}
	for _, s := range carried {
		r.here[s] = &value{}
	}
	return nil
}

// dropOwnGrants removes the grants with which Garage describes the rights of the key that asks.
func (r *bucketRun) dropOwnGrants() {
	if doc := r.source[bucketsetting.ACL].doc; doc != nil {
		doc.find("AccessControlList").remove(func(g *element) bool { return g.find("Grantee", "ID").Text == r.cfg.Source.Keys().Access })
	}
}

func (r *bucketRun) addLeftover(name, reason string) {
	r.Leftovers = append(r.Leftovers, adminapi.Leftover{Bucket: r.bucket, Kind: "setting", Name: name, Reason: reason})
}

func (r *bucketRun) reportSetting(s *setting, reason string) {
	r.addLeftover(s.Name, reason)
	r.LacksRestriction = r.LacksRestriction || s == bucketsetting.Policy || s == bucketsetting.AccessBlock
}

func (r *bucketRun) fail(s *setting, reason string) {
	r.failed = append(r.failed, s)
	r.reportSetting(s, reason)
}

func (r *bucketRun) changed(name string, isSet bool) {
	verb := "remove"
	if isSet {
		verb = "set"
	}
	r.Changes = append(r.Changes, fmt.Sprintf("bucket %s: %s the %s", r.bucket, verb, name))
}

// wanted returns the document that a setting should have here, or nil.
func (r *bucketRun) wanted(ctx context.Context, s *setting) (doc []byte, err error) {
	if s == bucketsetting.Notifications {
		return r.wantedRules(ctx)
	}
	switch v := r.source[s]; {
	case v.policy != "":
		doc, err = r.convertPolicy(v.policy)
	case v.doc != nil:
		doc, err = convert(s, v.doc, func(reason string) { r.reportSetting(s, reason) })
	case s == bucketsetting.Ownership && r.source[bucketsetting.ACL].normalize(bucketsetting.ACL) != nil:
		doc = s3xml.OwnershipControls("ObjectWriter").AppendXML(nil)
	}
	for _, other := range s.Needs {
		if doc != nil && slices.Contains(r.failed, other) {
			err = fmt.Errorf("it is not safe without the %s", other.Name)
		}
	}
	if err != nil {
		r.fail(s, reasonOf(err))
		return nil, nil
	}
	return doc, nil
}

func (r *bucketRun) convertPolicy(text string) ([]byte, error) {
	if r.movesAccounts() { // the identities that it names come along
		return []byte(dialect.Sorted(r.mapping().Document(text))), nil
	}
	translate := dialect.AdoptForBucket
	if r.from == minIO {
		translate = dialect.TranslateForBucket
	}
	text, err := translate(text, r.bucket)
	if text == "" {
		return nil, err
	}
	return []byte(dialect.Sorted(text)), err
}

// normalize returns a valid value in the form of a converter's result.
func (v *value) normalize(s *setting) (doc []byte) {
	if v.doc != nil {
		doc, _ = convert(s, v.doc, func(string) {})
	}
	return append(doc, v.policy...)
}

func (r *bucketRun) carry(ctx context.Context, s *setting) error {
	if problem := r.source[s].problem(); problem != "" {
		r.fail(s, problem)
		return nil
	}
	want, err := r.wanted(ctx, s)
	if err != nil {
		return err
	}
	switch has := r.here[s].normalize(s); {
	case want == nil && r.source[s].isUnsupported:
		return nil
	case r.here[s].isDenied:
		// The setting does not count as failed, or each pass would remove the policy that the previous one has set.
		r.reportSetting(s, "it cannot be compared, because the bucket's policy denies this connection to Catena")
		return nil
	case bytes.Equal(want, has) && s == bucketsetting.Encryption:
		return r.storeDefault(ctx, want)
	case bytes.Equal(want, has):
		return nil
	case want != nil:
		err := r.write(ctx, s, want)
		if !isRefusedSetting(err) {
			return err
		}
		r.fail(s, "Catena refuses it: "+err.Error())
	}
	return r.clear(ctx, s, r.here[s].normalize(s))
}

// clear removes a setting that the source no longer has in this form.
func (r *bucketRun) clear(ctx context.Context, s *setting, has []byte) error {
	switch {
	case has == nil, s == bucketsetting.Ownership, s == bucketsetting.AccessBlock && slices.Contains(r.failed, s):
	case s == bucketsetting.Encryption:
		r.note("If the source has none, a bucket keeps the default encryption that it has here, such as that of --encrypt-all.")
	case s.Travel != bucketsetting.WithRecord:
		return r.write(ctx, s, nil)
	case !slices.Contains(r.failed, s):
		r.fail(s, "the bucket has it only here, and it cannot be removed")
	}
	return nil
}

// refusedSetting is the error with which Catena has refused to store or remove a setting. Any other error ends the bucket's run.
type refusedSetting struct{ cause error }

func (e *refusedSetting) Error() string { return e.cause.Error() }
func (e *refusedSetting) Unwrap() error { return e.cause }

func isRefusedSetting(err error) bool {
	_, ok := errors.AsType[*refusedSetting](err)
	return ok
}

// write stores a document, or removes the setting if that is nil.
func (r *bucketRun) write(ctx context.Context, s *setting, doc []byte) (err error) {
	id := [...]string{r.bucket, s.Query, string(doc)}
	if r.mode == Apply {
		err = r.send(ctx, s, doc)
		if isRefusedSetting(err) {
			r.refusals.Store(id, err)
		} else {
			r.refusals.Delete(id)
		}
	} else if earlier, ok := r.refusals.Load(id); ok {
		err = earlier.(error)
	}
	if err == nil {
		r.changed(s.Name, doc != nil)
	}
	return err
}

func (r *bucketRun) send(ctx context.Context, s *setting, doc []byte) error {
	switch s {
	case bucketsetting.ACL:
		doc = withOwner(doc, r.here[s])
	case bucketsetting.Encryption:
		err := r.ensureDefaultKey(ctx, doc)
		if isRefusal(err) {
			return &refusedSetting{err}
		}
		if err != nil {
			return err
		}
	}
	req := settingRequest(r.bucket, s.Query)
	req.Method, req.Body = s.Request(doc)
	if s == bucketsetting.Notifications { // consumers have had their test message from the source
		req.Header = http.Header{"X-Amz-Skip-Destination-Validation": {"true"}}
	}
	res, err := r.targetAPI.do(ctx, req)
	if err == nil && !res.isOK() {
		return &refusedSetting{res.err()}
	}
	return err
}

// withOwner completes a result of convertACL with the owner of the current ACL.
func withOwner(doc []byte, current *value) []byte {
	x, _ := s3xml.DecodeAccessControlPolicy(bytes.NewReader(doc)) // nil has no grants, and the gateway refuses an invalid one
	if current.doc != nil {
		x.Owner.ID = current.doc.find("Owner", "ID").Text
	}
	x.Grants = append(x.Grants, s3xml.Grant{Permission: "FULL_CONTROL", ID: x.Owner.ID})
	return x.AppendXML(nil)
}

// compareRegions only advises, so it ignores failures. Catena accepts signatures for any region.
func (r *bucketRun) compareRegions(ctx context.Context) {
	there, here := r.sourceAPI.region(ctx, r.bucket), r.targetAPI.region(ctx, r.bucket)
	if there != "" && there != here && (here != "" || there != defaultRegion) {
		r.note("The source has the region %.64q. If clients check it, start Catena with the same --region.", there)
	}
}

const defaultRegion = "us-east-1"

// region returns "" if the server does not tell it. The client would return the region with which it was configured.
func (e endpoint) region(ctx context.Context, bucket string) (region string) {
	if res, err := e.do(ctx, settingRequest(bucket, "location")); err != nil || !res.isOK() || xml.Unmarshal(res.body, &region) != nil {
		return ""
	}
	return cmp.Or(strings.TrimSpace(region), defaultRegion)
}
