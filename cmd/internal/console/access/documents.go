package access

import (
	"cmp"
	"slices"
	"strings"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/bucketsetting"
	"catena/s3api/iam"
	"catena/s3api/policy"
)

func isBuiltin(arn string) bool {
	return strings.HasPrefix(arn, "arn:aws:iam::"+iam.BuiltinAccount+":")
}

func listPolicies(r *web.Request) error {
	all, err := r.IAM().Policies(r.Context())
	if err != nil {
		return err
	}
	slices.SortFunc(all, func(a, b iamclient.Entry) int { return cmp.Compare(a.ARN, b.ARN) }) // the account's own come first
	return r.Render("policies", openList(r, "policies", "", all))
}

type managed struct {
	iamclient.Policy
	HidesUsers, MayDelete bool
}

func managedDocument(r *web.Request) (document, error) { return loadManaged(r, r.FormValue("arn")) }

func loadManaged(r *web.Request, arn string) (document, error) {
	d := document{URL: web.URL("policy", "arn", arn), Back: r.Place("policies"), Parent: "Policies"}
	if arn == "" {
		d.Title, d.About, d.NeedsName, d.Examples = "New policy", "It has no effect until you grant it to a user, group or role.", true, identityExamples()
		d.IsReadOnly = !r.CouldAllow("iam:CreatePolicy")
		d.save = func(text string) error {
			e, err := r.IAM().AddPolicy(r.Context(), field(r, "new-name"), text)
			return saved(r, web.URL("policy", "arn", e.ARN), err)
		}
		return d, nil
	}
	c, denied := partialView(r)
	p, err := c.ShowPolicy(r.Context(), arn)
	may := permits{r: r, target: findEntity(r, iam.KindPolicy, p.Name)}
	d.Title, d.About, d.Stored, d.IsReadOnly = p.Name, p.ARN, string(p.Document), isBuiltin(p.ARN) || !may.Do("CreatePolicyVersion")
	d.Managed = &managed{Policy: p, HidesUsers: denied["ListEntitiesForPolicy"], MayDelete: !isBuiltin(p.ARN) && may.Do("DeletePolicy")}
	d.save = func(text string) error { return saved(r, d.URL, r.IAM().UpdatePolicy(r.Context(), p.ARN, text)) }
	return d, err
}

func saved(r *web.Request, next string, err error) error {
	if err != nil {
		return err
	}
	return r.Done(next, "Saved the policy.")
}

func deletePolicy(r *web.Request) error {
	p, err := r.IAM().ShowPolicy(r.Context(), r.FormValue("arn"))
	switch {
	case err != nil:
		return err
	case len(p.AttachedTo) > 0:
		return invalid("This policy is in use. First remove it from %s.", shortList(p.AttachedTo))
	case !r.Confirmed():
		return r.Confirm(web.Confirmation{
			Title: "Delete policy " + p.Name + "?", Text: "No user, group or role has it. You will lose:", Lost: []string{"Its text and all its earlier versions"},
			Action: "Delete policy", Back: web.URL("policy", "arn", p.ARN),
		})
	}
	if err := r.IAM().RemovePolicy(r.Context(), p.ARN); err != nil {
		return err
	}
	return r.Done(r.Place("policies"), "Deleted policy "+p.Name+".")
}

func (k identities) inlineDocument(r *web.Request) (document, error) {
	return loadInline(r, k.named(r), r.FormValue("policy"))
}

func loadInline(r *web.Request, id iamclient.Identity, name string) (document, error) {
	d := document{
		Title: name, About: "This policy belongs to " + id.String() + " alone.", Back: urlOf(id), Parent: id.Name,
		URL:  web.URL(id.Kind.String()+"-policy", "name", id.Name, "policy", name),
		List: r.Place(id.Kind.String() + "s"), ListTitle: string(id.Kind) + "s", IsReadOnly: !permitsOn(r, id).WriteInline(),
	}
	put := func(text string) error { return saved(r, d.Back, r.IAM().PutInlinePolicy(r.Context(), id, name, text)) }
	if name != "" {
		p, err := r.IAM().InlinePolicy(r.Context(), id, name)
		d.Stored, d.save = string(p.Document), put
		return d, err
	}
	d.Title, d.NeedsName, d.Examples, name = "New inline policy", true, identityExamples(), field(r, "new-name")
	d.save = func(text string) error {
		if _, err := r.IAM().InlinePolicy(r.Context(), id, name); web.Code(err) != "NoSuchEntity" {
			return cmp.Or(err, invalid("The %s already has a policy named %s.", id, name))
		}
		return put(text)
	}
	return d, nil
}

func trustDocument(r *web.Request) (document, error) {
	id := iamclient.Identity{Kind: iamclient.Role, Name: field(r, "name")}
	text, err := r.IAM().Trust(r.Context(), id.Name)
	return document{
		Title: "Trust policy", About: "It decides who may assume " + id.String() + ". Sessions that have begun continue.", Kind: policy.TrustPolicy,
		URL: web.URL("role-trust", "name", id.Name), Back: urlOf(id), Parent: id.Name, Stored: string(text),
		List: r.Place("roles"), ListTitle: "Roles", IsReadOnly: !permitsOn(r, id).Do("UpdateAssumeRolePolicy"),
		save: func(text string) error { return saved(r, urlOf(id), r.IAM().SetTrust(r.Context(), id.Name, text)) },
	}, err
}

func bucketDocument(r *web.Request) (document, error) {
	return loadBucketPolicy(r, r.FormValue("bucket"))
}

func loadBucketPolicy(r *web.Request, bucket string) (d document, err error) {
	if err := adminapi.CheckBucketNames(bucket); err != nil {
		return d, err
	}
	d = document{
		Title: "Bucket policy", About: "It applies to every request for " + bucket + ". Save an empty text to delete it.", Kind: policy.BucketPolicy, Bucket: bucket,
		URL: web.URL("bucket-policy", "bucket", bucket), Back: web.URL("bucket", "bucket", bucket), Parent: bucket,
		List: r.Place("buckets"), ListTitle: "Buckets",
		IsReadOnly: !r.Allows(bucketsetting.Policy.PutAction, bucket) && !r.Allows(bucketsetting.Policy.Action("DELETE"), bucket),
	}
	if d.Stored, err = r.S3().GetBucketPolicy(r.Context(), bucket); d.Stored == "" {
		d.Examples = bucketExamples(bucket)
	}
	d.save = func(text string) error {
		if text == "" && !r.Confirmed() {
			return r.Confirm(web.Confirmation{
				Title: "Delete the policy of " + bucket + "?", Effects: []string{"It no longer allows or denies anything.", "Its text is deleted."},
				Action: "Delete policy", Back: d.URL,
			})
		}
		return saved(r, d.Back, r.S3().SetBucketPolicy(r.Context(), bucket, text))
	}
	return d, err
}
