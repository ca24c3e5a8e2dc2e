package web

import "catena/cmd/internal/base/phrase"

// Exports returns the lines for a shell with which clients use the credentials.
func (r *Request) Exports(c Credentials) (lines string) {
	for _, v := range [][2]string{
		{"ACCESS_KEY_ID", c.AccessKey}, {"SECRET_ACCESS_KEY", c.SecretKey}, {"SESSION_TOKEN", c.Token}, {"ENDPOINT_URL", r.S3URL()}, {"DEFAULT_REGION", r.Region()},
	} {
		if v[1] != "" {
			lines += "export AWS_" + v[0] + "=" + phrase.ShellQuote(v[1]) + "\n"
		}
	}
	return lines
}
