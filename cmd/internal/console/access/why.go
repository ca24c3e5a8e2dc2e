package access

import (
	"bytes"
	"encoding/json"
	"net/http"
	"regexp"
	"strings"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/access"
	"catena/s3api/iam"
	"catena/s3api/policy"
)

const anonymous = "anonymous"

func mayExplainOthers(r *web.Request) bool { return r.May(access.TraceRequests) }

type whyPage struct {
	// Who is empty for the signed-in user.
	Who, Action, Path, Conditions string
	MayExplainOthers              bool
	Answer                        *answer
	Err                           error
}

type answer struct {
	adminapi.Decision
	Principal string
	IsAllowed bool
	// PolicyURL and Source lead to the deciding statement, if the user may read its policy.
	PolicyURL, Source string
	// Missing is a policy with the Allow that the request lacks.
	Missing string
}

func (c Config) why(r *web.Request) error {
	p := whyPage{Who: field(r, "who"), Action: field(r, "action"), Path: r.FormValue("path"), Conditions: field(r, "conditions"), MayExplainOthers: mayExplainOthers(r)}
	if !p.MayExplainOthers && p.Who+p.Conditions != "" {
		return web.Errorf(http.StatusForbidden, "You can check only your own access. Checking that of others needs %s.", access.TraceRequests)
	}
	if p.Action != "" {
		p.Answer, p.Err = p.explain(r, c.API)
	}
	return r.Render("why", p)
}

// request returns the question without its principal. For a listing, the rest of the path is its prefix.
func (p whyPage) request() (adminapi.SimulateRequest, error) {
	in := adminapi.SimulateRequest{Action: p.Action, Context: map[string][]string{}}
	if !strings.Contains(in.Action, ":") {
		in.Action = "s3:" + in.Action
	}
	in.Bucket, in.Key, _ = strings.Cut(strings.TrimPrefix(strings.TrimPrefix(p.Path, "s3://"), s3ARN), "/")
	for line := range strings.Lines(p.Conditions) {
		key, value, ok := strings.Cut(line, "=")
		if key = strings.ToLower(strings.TrimSpace(key)); ok {
			in.Context[key] = append(in.Context[key], strings.TrimSpace(value))
		} else if key != "" {
			return in, invalid("Write each condition as KEY=VALUE, such as aws:SourceIp=192.0.2.7.")
		}
	}
	if strings.HasPrefix(strings.ToLower(in.Action), "s3:listbucket") && in.Context["s3:prefix"] == nil {
		in.Context["s3:prefix"], in.Key = []string{in.Key}, ""
	}
	return in, in.Validate()
}

func (p whyPage) explain(r *web.Request, api *listener.API) (*answer, error) {
	in, err := p.request()
	if err != nil {
		return nil, err
	}
	a := &answer{Principal: r.User.Identity.Principal.ARN}
	if p.Who == "" {
		var d policy.Decision
		d, err = r.DecideS3(access.Simulation{Action: in.Action, Bucket: in.Bucket, Key: in.Key, Keys: in.Context})
		a.Decision = adminapi.Decision{Effect: d.Effect.String(), Reason: d.Reason, Policy: d.Policy, Statement: d.Statement, Sid: d.Sid, LacksIdentityAllow: d.LacksIdentityAllow}
	} else if in.Principal, err = principalOf(r, p.Who); err == nil {
		a.Principal = in.Principal
		a.Decision, err = adminapi.OpSimulate.Call(r.Context(), api.Direct(r.Caller()), in)
	}
	if err != nil {
		return nil, err
	}
	a.IsAllowed = a.Effect == policy.Allow.String()
	if a.Policy != "" {
		a.findSource(r, in.Bucket)
	} else if a.LacksIdentityAllow {
		a.Missing = missingAllow(in)
	}
	return a, nil
}

var sessionARN = regexp.MustCompile(`^arn:aws:sts::(\d+):assumed-role/([^/]+)/`)

// principalOf returns the ARN for a user's name, role/NAME, or an ARN. A session stands for its role.
func principalOf(r *web.Request, who string) (string, error) {
	if m := sessionARN.FindStringSubmatch(who); m != nil {
		return "arn:aws:iam::" + m[1] + ":role/" + m[2], nil
	}
	id := iamclient.Identity{Kind: iamclient.User, Name: strings.TrimPrefix(who, "user/")}
	switch role, isRole := strings.CutPrefix(who, "role/"); {
	case who == anonymous:
		return "", nil
	case strings.HasPrefix(who, "arn:"):
		return who, nil
	case isRole:
		id = iamclient.Identity{Kind: iamclient.Role, Name: role}
	}
	e, err := r.IAM().Find(r.Context(), id)
	if web.IsDenied(err) { // only an identity with a path needs the look-up
		return "arn:aws:iam::" + r.User.Identity.Principal.Account + ":" + id.Kind.String() + "/" + id.Name, nil
	}
	return e.ARN, err
}

var clientKinds = map[iam.Kind]iamclient.Kind{iam.KindUser: iamclient.User, iam.KindGroup: iamclient.Group, iam.KindRole: iamclient.Role}

// findSource reads the deciding policy as the user. The answer stands without it.
func (a *answer) findSource(r *web.Request, bucket string) {
	var d document
	var err error
	switch name, kind, owner, isInline := iam.ParseInlineName(a.Policy); {
	case iam.ParseARN(a.Policy) != nil:
		d, err = loadManaged(r, a.Policy)
	case isInline && strings.Contains(a.Principal, "::"+r.User.Identity.Principal.Account+":"):
		d, err = loadInline(r, iamclient.Identity{Kind: clientKinds[kind], Name: owner}, name)
	case a.Policy == s3ARN+bucket:
		if d, err = loadBucketPolicy(r, bucket); err != nil && !mayExplainOthers(r) {
			a.Statement, a.Sid = 0, "" // the bucket may belong to another account
		}
	}
	source, _ := statementAt(d.Stored, a.Statement)
	if b := new(bytes.Buffer); err == nil && json.Indent(b, []byte(source), "", "  ") == nil {
		a.PolicyURL, a.Source = d.URL, b.String()
	}
}

func missingAllow(in adminapi.SimulateRequest) string {
	s := statement{Action: in.Action, Resource: s3ARN + in.Bucket}
	switch prefix := strings.Join(in.Context["s3:prefix"], ""); {
	case in.Bucket == "":
		s.Resource = "*"
	case in.Key != "":
		s.Resource = s3ARN + in.Bucket + "/" + literal(in.Key)
	case prefix != "":
		s.Condition = object{"StringLike": object{"s3:prefix": literal(prefix) + "*"}}
	}
	return allow(s)
}
