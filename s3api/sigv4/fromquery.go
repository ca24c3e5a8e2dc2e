package sigv4

import (
	"slices"
	"strings"

	"catena/s3api/edge/head"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// headersInQuery returns the headers that a presigned URL has as parameters ("hoisted", in the
// terms of the SDKs) and for which wanted returns true. If the request has a header of the same
// name too, the values must be equal, and the parameter is not returned. lines must be sorted.
func headersInQuery(q route.Query, lines head.Fields, wanted func(lower string) bool) (head.Fields, error) {
	var found head.Fields
	seen := map[string]bool{} // the names in found
	for i := range q {
		name := strings.ToLower(q[i].Name)
		if !wanted(name) {
			continue
		}
		// A line break or a colon could make one header look like two.
		if !head.ValidName(name) || head.HasControl(q[i].Value) {
			return nil, s3err.NewMessage(s3err.InvalidArgument, "A header in the query is malformed.").With("ArgumentName", "x-amz-*")
		}
		value, same := strings.Trim(q[i].Value, " \t"), lines.Named(name)
		switch {
		case seen[name]:
			return nil, s3err.NewMessage(s3err.InvalidArgument, "The parameter "+name+" was given more than once.").With("ArgumentName", name)
		case len(same) == 0:
			found = append(found, head.Field{Name: name, Value: value})
			seen[name] = true
		case same.Joined(name) != value:
			return nil, s3err.NewMessage(s3err.InvalidArgument, "The header "+name+" and the query parameter of the same name have different values.").With("ArgumentName", name)
		}
	}
	return found, nil
}

// countsAsHeader reports whether a parameter must be treated as a header. Parameters of the
// signature are not. Neither are checksums of the body, which Amazon ignores in a query: the SDK
// for JavaScript signs the checksum of an empty body into every URL for an upload.
func countsAsHeader(lower string) bool {
	switch lower {
	case "x-amz-algorithm", "x-amz-credential", "x-amz-signature", "x-amz-signedheaders", "x-amz-expires",
		"x-amz-date", "x-amz-security-token", "x-amz-content-sha256", "x-amz-sdk-checksum-algorithm":
		return false
	case "x-amz-checksum-mode", "x-amz-checksum-algorithm", "x-amz-checksum-type", "content-md5", "content-type":
		return true
	}
	return strings.HasPrefix(lower, "x-amz-") && !strings.HasPrefix(lower, "x-amz-checksum-")
}

// isHoisted reports whether a parameter of a presigned URL stands for a header. The SDK for JavaScript v2 also puts the values
// of signed headers there, and its users do not send them again. fields are the header lines, sorted.
func (p *signedParts) isHoisted(lower string, fields head.Fields) bool {
	isAmz := strings.HasPrefix(lower, "x-amz-")
	if isAmz && countsAsHeader(lower) {
		return true
	}
	describesObject := isAmz || lower == "cache-control" || lower == "content-md5" || lower == "content-type"
	return describesObject && p.signs(lower) && len(fields.Named(lower)) == 0
}

// withoutParameters removes the names of headers that only repeat a parameter of the query. fields must be sorted.
func withoutParameters(names []string, fields head.Fields, q route.Query) []string {
	values := map[string]string{}
	for i := range q {
		values[strings.ToLower(q[i].Name)] = q[i].Value
	}
	return slices.DeleteFunc(names, func(name string) bool {
		value, ok := values[name]
		return ok && name != "host" && value == fields.Named(name).Joined(name)
	})
}
