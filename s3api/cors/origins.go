package cors

// AllowOrigins returns rules that allow all requests from some origins, or nil for none. They are for buckets without rules, and
// are not valid as a configuration: they expose all headers with a wildcard. Browsers ignore that for a request with credentials,
// so the rules also name the headers that uploads and players need.
func AllowOrigins(origins []string) Rules {
	if len(origins) == 0 {
		return nil
	}
	return Rules{{
		Origins: origins, Methods: methods(), Headers: []string{"*"},
		Expose: []string{"ETag", "Date", "Location", "Accept-Ranges", "Content-Range", "Content-Disposition", "Content-Encoding", "x-amz-version-id", "*"},
	}}
}
