package query

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
	"catena/s3api/policy"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// populate creates one entity of each kind with the name "victim", and returns the user's key.
func (c client) populate() reply {
	c.ok("CreatePolicy", "PolicyName=victim", "PolicyDocument="+allowAll)
	c.ok("CreatePolicyVersion", "PolicyArn="+arn("policy/victim"), "PolicyDocument="+allowAll)
	c.ok("CreateOpenIDConnectProvider", "Url=https://victim")
	c.ok("CreateUser", "UserName=victim", "Path=/hidden/")
	c.ok("CreateGroup", "GroupName=victim", "Path=/hidden/")
	c.ok("AddProviderGroup", "GroupName=victim", "ProviderGroup=openid:victim")
	c.addRole("victim", trustAccount)
	for _, noun := range []string{"User", "Group", "Role"} {
		c.ok("Put"+noun+"Policy", noun+"Name=victim", "PolicyName=victim", "PolicyDocument="+allowAll)
		c.ok("Attach"+noun+"Policy", noun+"Name=victim", "PolicyArn="+arn("policy/victim"))
	}
	return c.ok("CreateAccessKey", "UserName=victim")
}

// sampleParams returns valid parameters for an action. It calls name for each name of an entity.
func sampleParams(action, keyID string, name func() string) (params []string) {
	samples := map[string]string{
		"UserName": "=%", "GroupName": "=%", "RoleName": "=%", "PolicyName": "=%", "Url": "=https://%",
		"PolicyArn": "=" + arn("policy/%"), "RoleArn": "=" + arn("role/%"), "OpenIDConnectProviderArn": "=" + arn("oidc-provider/%"),
		"PolicyDocument": "=" + allowAll, "AssumeRolePolicyDocument": "=" + trustAccount, "VersionId": "=v2",
		"AccessKeyId": "=" + keyID, "Status": "=Inactive", "Description": "=text", "ClientID": "=app", "ThumbprintList": "=",
		"Tags": ".member.1.Key=k", "TagKeys": ".member.1=k", "RoleSessionName": "=test", "WebIdentityToken": "=a.b.c",
		"OldPassword": "=old-password", "NewPassword": "=new-password", "ProviderGroup": "=openid:%", "Person": "={}",
	}
	if action == "UpdateAssumeRolePolicy" {
		samples["PolicyDocument"] = "=" + doc(trust("AWS", "*", "sts:*"))
	}
	for _, spec := range actions[action].params {
		if param, optional := strings.CutSuffix(spec, "?"); !optional || slices.Contains([]string{"UserName", "RoleArn", "RoleSessionName", "Status"}, param) {
			params = append(params, param+strings.Replace(samples[param], "%", name(), 1))
		}
	}
	return params
}

func actionNames() []string { return slices.Sorted(maps.Keys(actions)) }

func always(name string) func() string { return func() string { return name } }

// refusedCallers returns callers that must not perform an action, by the code that they get.
func refusedCallers(root client, action string) map[s3err.Code][]client {
	revoked := root.addUser("revoked", allow("*", "*"))
	orphaned, expired := revoked.assume("victim"), root.assume("victim", "DurationSeconds=900")
	root.ok("DeleteAccessKey", "UserName=revoked", revoked.keyParam())
	time.Sleep(900 * time.Second)
	callers := map[s3err.Code][]client{
		s3err.AccessDenied:       {root.anonymous(), root.using(root.ok("AssumeRole"))},
		s3err.InvalidAccessKeyId: {revoked, root.as(sigv4.Principal{AccessKey: "unknown"}), root.as(sigv4.Principal{})},
		s3err.InvalidToken:       {orphaned},
		s3err.ExpiredToken:       {expired},
	}
	if action != "sts:GetCallerIdentity" && action != "sts:GetSessionToken" {
		callers[s3err.AccessDenied] = append(callers[s3err.AccessDenied],
			root.addUser("powerless"),
			root.addKey("KeyPolicy="+doc(allow("s3:*", "*"))),
			root.addUser("denied", allow("*", "*"), deny(action)),
			root.addUser("elsewhere", allow("*", arn("user/somebody"))),
			root.assume("victim", "Policy="+doc(allow("s3:*", "*"))))
	}
	if strings.HasPrefix(action, "iam:") {
		callers[s3err.AccessDenied] = append(callers[s3err.AccessDenied], root.using(root.ok("GetSessionToken")))
	}
	return callers
}

// expectedErrors lists the actions that fail for the victims even if they are allowed.
var expectedErrors = map[string]s3err.Code{
	"CreateUser": iam.EntityAlreadyExists, "CreateGroup": iam.EntityAlreadyExists, "CreateRole": iam.EntityAlreadyExists,
	"CreatePolicy": iam.EntityAlreadyExists, "CreateOpenIDConnectProvider": iam.EntityAlreadyExists,
	"DeleteUser": iam.DeleteConflict, "DeleteGroup": iam.DeleteConflict, "DeleteRole": iam.DeleteConflict, "DeletePolicy": iam.DeleteConflict,
	"GetLoginProfile": iam.NoSuchEntity, "DeleteLoginProfile": iam.NoSuchEntity, "AssumeRoleWithWebIdentity": iam.InvalidIdentityToken,
	"ChangePassword": iam.ValidationError,
	// The service has no providers.
	"ImportPerson": iam.ValidationError, "AssumeRoleWithLDAPIdentity": iam.InvalidParameterValue,
}

// eachAction runs a test for each action in a new directory, with parameters that name the victims.
func eachAction(t *testing.T, f func(t *testing.T, root client, name, qualified string, params []string)) {
	for _, name := range actionNames() {
		t.Run(name, func(t *testing.T) {
			withRoot(t, func(t *testing.T, root client) {
				f(t, root, name, actions[name].api.name+":"+name, sampleParams(name, root.populate().get("AccessKeyId"), always("victim")))
			})
		})
	}
}

func TestMatrixOfRefusedCallers(t *testing.T) {
	eachAction(t, func(t *testing.T, root client, name, qualified string, params []string) {
		callers := refusedCallers(root, qualified)
		before := root.stored()
		for want, clients := range callers {
			if actions[name].access.isUnsigned() {
				want = expectedErrors[name]
			}
			for _, c := range clients {
				c.fails(want, name, params...)
			}
		}
		result, _ := root.addAccount().do(name, params...)
		require.NotContains(t, string(result.Body), "::"+firstAccount)
		require.Equal(t, before, root.stored())
	})
}

func TestMatrixOfAllowedCallers(t *testing.T) {
	for kind, newCaller := range map[string]func(root client, action string) client{
		"root": func(root client, _ string) client { return root },
		"user": func(root client, action string) client { return root.addUser("user", allow(action, "*")) },
		"role": func(root client, _ string) client { return root.assume("victim") },
		"admin API": func(root client, _ string) client {
			root.call = Call{AsRoot: firstAccount}
			return root
		},
	} {
		t.Run(kind, func(t *testing.T) {
			eachAction(t, func(t *testing.T, root client, name, qualified string, params []string) {
				switch c := newCaller(root, qualified); {
				case slices.Contains([]string{"role GetSessionToken", "admin API GetSessionToken", "admin API AssumeRole", "user ImportPerson", "role ImportPerson"}, kind+" "+name):
					c.fails(s3err.AccessDenied, name, params...)
				case expectedErrors[name] != "":
					c.fails(expectedErrors[name], name, params...)
				default:
					c.ok(name, params...)
				}
			})
		})
	}
}

func TestEveryParameterHasARule(t *testing.T) {
	for _, a := range actions {
		for _, spec := range a.params {
			name := strings.TrimSuffix(spec, "?")
			require.True(t, scalarRules[name].max > 0 || listRules[name].max > 0, name)
		}
	}
}

func TestResultDescribesARefusal(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.populate()
		result, _ := root.addUser("alice", allow("*", "*"), deny("iam:GetUser")).do("GetUser", "UserName=VICTIM")
		result.Decision.Reason = ""
		require.Equal(t, Result{
			params:    map[string]string{"UserName": "VICTIM"},
			Principal: arn("user/alice"), Action: "iam:GetUser", Resource: arn("user/hidden/victim"),
			Decision: policy.Decision{Effect: policy.ExplicitDeny, Policy: "inline policy p of user alice", Statement: 2},
		}, result)
	})
}

// MinIO's STS login answered differently for known and unknown users.
func TestCVE_2026_33419_RefusalsDoNotRevealNames(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		keyID := root.populate().get("AccessKeyId")
		tenant := root.addAccount()
		for _, c := range []client{root.anonymous(), root.addUser("powerless"), tenant.addUser("other", allow("iam:Get*", "*"), allow("sts:*", "*"))} {
			for _, name := range actionNames() {
				_, present := c.do(name, sampleParams(name, keyID, always("victim"))...)
				_, absent := c.do(name, sampleParams(name, keyID, always("absent"))...)
				if present == nil {
					require.NoError(t, absent, name)
				} else {
					require.EqualError(t, absent, strings.ReplaceAll(present.Error(), "victim", "absent"), name)
				}
			}
		}
	})
}

// In MinIO, calls that a user could make for itself also changed its rights. See also
// CVE-2024-24747, CVE-2022-24842 and CVE-2021-43858.
func TestCVE_2024_55949_NoSequenceOfCallsRaisesRights(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		keyID := root.populate().get("AccessKeyId")
		self := arn("user/${aws:username}")
		held := []client{root.addUser("mallory", allow("iam:Get*", "*"), allow("iam:List*", "*"), allow("sts:*", arn("role/mallory")),
			allow("iam:*AccessKey", self), allow("iam:UpdateUser", self), allow("iam:TagUser", self),
			allow("iam:CreateUser", "*"), allow("iam:CreateGroup", "*"), allow("iam:CreateRole", "*"), allow("iam:CreatePolicy", "*"))}
		random, names := rand.New(rand.NewPCG(1, 2)), actionNames()
		pick := func() string { return []string{"mallory", "MALLORY", "victim", "Victim", "root"}[random.IntN(5)] }
		for range 5000 {
			name, c := names[random.IntN(len(names))], held[random.IntN(2)*random.IntN(len(held))]
			params := sampleParams(name, keyID, pick)
			if random.IntN(4) == 0 {
				params = append(params, []string{"PolicyArn=" + adminARN, "Policy=" + allowAll, "UserName=victim", "NewPath=/hidden/"}[random.IntN(4)])
			}
			if result, _ := c.do(name, params...); strings.Contains(string(result.Body), "<SecretAccessKey>") {
				held = append(held, c.using(reply(result.Body)))
			}
			require.False(t, slices.ContainsFunc(held, func(c client) bool { return c.may("s3:GetObject") }), "%s %q", name, params)
		}
		require.Greater(t, len(held), 10)
		require.True(t, root.as(sigv4.Principal{AccessKey: keyID}).may("s3:GetObject"))
	})
}

// RustFS included secret keys in its export of IAM data.
func TestGHSA_3495_NoReadReturnsASecret(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		key := root.populate()
		export := root.stored() + string(root.ok("ListAccessKeys"))
		for _, name := range actionNames() {
			if actions[name].mode == reads {
				result, _ := root.do(name, sampleParams(name, key.get("AccessKeyId"), always("victim"))...)
				export += string(result.Body)
			}
		}
		require.Contains(t, export, "<AccessKeyId>"+key.get("AccessKeyId"))
		require.NotContains(t, export, key.get("SecretAccessKey"))
		require.NotContains(t, export, "root-secret")
	})
}

func TestEveryActionIsDocumented(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/iam.md")
	require.NoError(t, err)
	require.Subset(t, strings.Fields(strings.ReplaceAll(string(text), ",", "")), actionNames())
}
