package server

import (
	"fmt"
	"net"
	"net/http"
	"regexp"

	"catena/cmd/internal/node/config"
	"catena/s3api"
	"catena/s3api/edge"
	"catena/s3api/edge/head"
	"catena/s3api/s3err"
	"catena/s3api/website"
)

// startWebsites starts the listener for websites, if there is one. It stops with the gateway.
func (g *gateway) startWebsites(api *s3api.API) error {
	c := g.srv.Config
	if c.Website.Address == "" {
		return nil
	}
	ln, err := listenS3(c.Website.Address)
	if err != nil {
		return fmt.Errorf("website listener %s: %w", c.Website.Address, err)
	}
	sites := edge.Websites{BucketOf: newSiteHosts(c).bucketOf, Handler: api.ServeWebsite, TLS: g.tlsConfig()}
	go g.runListener("website", ln, func(ln net.Listener) error { return g.http.ServeWebsites(ln, sites) })
	g.srv.Log.Info("serving websites", "address", c.Website.Address, "domains", c.Website.AllDomains())
	return nil
}

// siteHosts divides host names between websites and the console. Their ports keep the origins apart, but not the cookies.
//
// The operator has given the domains to websites, so the console yields there. Any user can name a bucket like the console's
// host, so a custom domain yields to the console.
type siteHosts struct{ website.Hosts }

func newSiteHosts(c config.Config) siteHosts { return siteHosts{c.WebsiteHosts()} }

// consoleCookie shows that a browser uses the console under a host name, which the settings may not have.
var consoleCookie = regexp.MustCompile(`\bcatena-[0-9a-f]{8}-session-`)

func (h siteHosts) bucketOf(host string, header head.Fields) (string, error) {
	bucket, isCustom := h.Bucket(host)
	switch {
	case bucket == "":
		return "", s3err.NewMessage(s3err.NoSuchWebsiteConfiguration, "No website can have this host name. The address of a website is BUCKET."+h.Domains[0]+".")
	case isCustom && consoleCookie.MatchString(header.Joined("cookie")):
		return "", s3err.NewMessage(s3err.AccessDenied, "This browser is signed in to the console under this host name, so it gets no website here. "+
			"Sign out, and open the console under another name.")
	}
	return bucket, nil
}

// claims reports whether a request to the console has a host name that belongs to websites. It believes any proxy, because
// that only refuses a request.
func (h siteHosts) claims(r *http.Request) bool {
	for _, host := range []string{r.Host, r.Header.Get("X-Forwarded-Host")} {
		if bucket, isCustom := h.Bucket(host); bucket != "" && !isCustom {
			return true
		}
	}
	return false
}
