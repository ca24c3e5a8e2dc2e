package rules

import (
	"cmp"
	"slices"
	"strings"

	"catena/cmd/internal/events/target"
)

// Resolve returns the one target that an ARN names. Its region and account do not matter, so scripts for other stores work unchanged.
//
//	arn:minio:sqs:REGION:NAME:KIND
//	arn:aws:sqs:REGION:ACCOUNT:NAME, or sns in place of sqs
//	arn:aws:lambda:REGION:ACCOUNT:function:NAME
func Resolve(arn string, targets []target.Target) (target.ID, bool) {
	name, kind := parseARN(arn)
	found := slices.DeleteFunc(slices.Clone(targets), func(t target.Target) bool { return t.Name != name || kind != "" && t.Kind != kind })
	if len(found) > 1 {
		found = slices.DeleteFunc(found, func(t target.Target) bool { return t.Form != target.Amazon })
	}
	if len(found) != 1 {
		return "", false
	}
	return found[0].ID(), true
}

// TargetName returns the name of the target in an ARN, or the whole text if that is invalid.
func TargetName(arn string) string {
	name, _ := parseARN(arn)
	return cmp.Or(name, arn)
}

// parseARN returns no name for an invalid ARN, and no kind for Amazon's spelling.
func parseARN(arn string) (name string, kind target.Kind) {
	f := strings.Split(arn, ":")
	switch {
	case len(f) < 6 || f[0] != "arn" || !slices.Contains([]string{"sqs", "sns", "lambda"}, f[2]):
		return "", ""
	case f[1] == "minio" && len(f) == 6 && f[5] != "":
		return f[4], target.Kind(strings.ToLower(f[5]))
	case isAmazonARN(arn) && len(f) == 6:
		return f[5], ""
	case isAmazonARN(arn) && len(f) == 7 && f[2] == "lambda" && f[5] == "function":
		return f[6], ""
	}
	return "", ""
}

func isAmazonARN(arn string) bool { return strings.HasPrefix(arn, "arn:aws") }
