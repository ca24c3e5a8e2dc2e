package query

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"catena/s3api/iam"
)

// rule constrains a value. The limits are Amazon's, and count characters.
type rule struct {
	min, max int
	pattern  *regexp.Regexp
}

func newRule(min, max int, pattern string) rule {
	return rule{min, max, regexp.MustCompile(`^(?:` + pattern + `)$`)}
}

const (
	nameText  = `[\w+=,.@-]*`
	tagText   = `[\p{L}\p{Z}\p{N}_.:/=+\-@]*`
	asciiText = `[!-~]*`
	lineText  = `\P{Cc}*`
	freeText  = `[\t\n\r\P{Cc}]*`
)

var (
	shortName = newRule(1, 64, nameText)
	longName  = newRule(1, 128, nameText)
	pathRule  = newRule(1, 512, `/|/[!-~]+/`)
	arnRule   = newRule(20, 2048, asciiText)
	document  = newRule(1, 131072, freeText)
	number    = newRule(1, 9, `\d*`)
	boolean   = newRule(4, 5, `true|false`)
	tagKey    = newRule(1, 128, tagText)
	tagValue  = newRule(0, 256, tagText)
	// chosenKeyID has no character that separates the parts of a signature.
	chosenKeyID = newRule(3, 128, `[\w+.@-]*`)
	secretRule  = newRule(8, 128, lineText)
	clientID    = newRule(1, 255, freeText)
)

// scalarRules maps each non-list parameter to its rule.
var scalarRules = map[string]rule{
	"UserName": shortName, "NewUserName": shortName, "RoleName": shortName,
	"GroupName": longName, "NewGroupName": longName, "PolicyName": longName, "ServiceName": longName,
	"Path": pathRule, "NewPath": pathRule,
	"PolicyArn": arnRule, "RoleArn": newRule(0, 2048, asciiText), "OpenIDConnectProviderArn": arnRule,
	"PolicyDocument": document, "AssumeRolePolicyDocument": document, "Policy": document,
	"MaxItems": number, "MaxSessionDuration": number, "DurationSeconds": number,
	"OnlyAttached": boolean, "SetAsDefault": boolean, "DryRun": boolean,
	"SecretAccessKey": secretRule, "NewPassword": secretRule, "OldPassword": newRule(1, secretRule.max, lineText),

	"AccessKeyId":       newRule(1, 128, asciiText),
	"AssignmentStatus":  newRule(1, 32, `Assigned|Unassigned|Any`),
	"ClientID":          clientID,
	"Description":       newRule(0, 1000, freeText),
	"EntityFilter":      newRule(1, 32, `User|Group|Role|LocalManagedPolicy|AWSManagedPolicy`),
	"Expiration":        newRule(0, 40, asciiText),
	"ExternalId":        newRule(2, 1224, `[\w+=,.@:/-]*`),
	"KeyName":           newRule(0, 128, lineText),
	"KeyPolicy":         newRule(0, document.max, freeText),
	"LDAPPassword":      newRule(0, 1024, `(?s).*`),
	"LDAPUsername":      newRule(0, 256, lineText),
	"Marker":            newRule(1, 320, freeText),
	"PathPrefix":        newRule(1, 512, `/[!-~]*`),
	"Person":            document,
	"ProviderGroup":     newRule(1, 1024, lineText),
	"PolicyUsageFilter": newRule(1, 32, `PermissionsPolicy`),
	"RoleSessionName":   newRule(2, 64, nameText),
	"Scope":             newRule(1, 32, `All|AWS|Local`),
	"SourceIdentity":    newRule(2, 64, nameText),
	"Status":            newRule(1, 32, `Active|Inactive`),
	"Url":               newRule(1, 255, asciiText),
	"VersionId":         newRule(2, 10, `v[1-9]\d*`),
	"WebIdentityToken":  newRule(4, 20000, freeText),

	"WebIdentityAccessToken": newRule(0, 20000, freeText),
}

// listRule constrains a list, which is sent as NAME.member.1, NAME.member.2 and so on. If the
// members are structures, each name continues with a field.
type listRule struct {
	max    int
	fields map[string]rule
}

var listRules = map[string]listRule{
	"Tags":              {maxTags, map[string]rule{".Key": tagKey, ".Value": tagValue}},
	"TagKeys":           {maxTags, map[string]rule{"": tagKey}},
	"TransitiveTagKeys": {maxTags, map[string]rule{"": tagKey}},
	"PolicyArns":        {10, map[string]rule{".arn": arnRule}},
	"ClientIDList":      {maxClientIDs, map[string]rule{"": clientID}},
	"ThumbprintList":    {5, map[string]rule{"": newRule(40, 40, `\w*`)}},
}

// check validates a value. The error does not repeat it, because it may be a token.
func (r rule) check(name, value string) error {
	if n := utf8.RuneCountInString(value); n < r.min || n > r.max {
		return invalid("%s must have %d to %d characters.", name, r.min, r.max)
	}
	if !utf8.ValidString(value) {
		return invalid("%s must be encoded in UTF-8.", name)
	}
	if !r.pattern.MatchString(value) {
		return invalid("%s must match the pattern %s.", name, r.pattern)
	}
	return nil
}

func invalid(format string, args ...any) error {
	return iam.Errorf(iam.ValidationError, format, args...)
}

// params holds validated parameters. A list of structures has one entry for each field, such as Tags.Key.
type params struct{ url.Values }

// parseParams validates the parameters of an action and rejects unknown ones. Some of those restrict
// access, such as PermissionsBoundary, so ignoring them would grant more than the caller intends.
func parseParams(a action, form url.Values) (params, error) {
	if form.Has("Version") && form.Get("Version") != a.api.version {
		return params{}, invalid("Version must be %s.", a.api.version)
	}
	rest := map[string]string{}
	for name, values := range form {
		if len(values) != 1 {
			return params{}, invalid("The parameter %.64q must occur once.", name)
		}
		if name != "Action" && name != "Version" && !strings.HasPrefix(name, "X-Amz-") {
			rest[name] = values[0]
		}
	}
	p := params{url.Values{}}
	for _, spec := range a.params {
		if err := p.take(rest, spec); err != nil {
			return params{}, err
		}
	}
	if len(rest) > 0 {
		return params{}, invalid("The parameter %.64q is not supported for %s.", slices.Min(slices.Collect(maps.Keys(rest))), a.name)
	}
	return p, checkTagKeys(p.list("Tags.Key"))
}

// take moves one parameter of an action from rest to p.
func (p params) take(rest map[string]string, spec string) (err error) {
	name, optional := strings.CutSuffix(spec, "?")
	before := len(rest)
	if list, ok := listRules[name]; ok {
		err = p.takeList(rest, name, list)
	} else if value, ok := rest[name]; ok {
		err = scalarRules[name].check(name, value)
		p.Set(name, value)
		delete(rest, name)
	}
	if err == nil && !optional && len(rest) == before {
		return invalid("The parameter %s is required.", name)
	}
	return err
}

func (p params) takeList(rest map[string]string, name string, list listRule) error {
	if rest[name] == "" {
		delete(rest, name) // how SDKs send an empty list
	}
	fields := slices.Sorted(maps.Keys(list.fields))
	for i := 1; ; i++ {
		member := fmt.Sprintf("%s.member.%d", name, i)
		if _, ok := rest[member+fields[0]]; !ok {
			return nil
		}
		if i > list.max {
			return invalid("%s must have at most %d members.", name, list.max)
		}
		for _, field := range fields {
			if err := list.fields[field].check(member+field, rest[member+field]); err != nil {
				return err
			}
			p.Add(name+field, rest[member+field])
			delete(rest, member+field)
		}
	}
}

func (p params) list(name string) []string { return slices.Clone(p.Values[name]) }

func (p params) isTrue(name string) bool { return p.Get(name) == "true" }

// number returns a parameter that must be in a range, or fallback if it is absent.
func (p params) number(name string, fallback, low, high int) (int, error) {
	if !p.Has(name) {
		return fallback, nil
	}
	n, err := strconv.Atoi(p.Get(name))
	if err != nil || n < low || n > high {
		return 0, invalid("%s must be between %d and %d.", name, low, high)
	}
	return n, nil
}
