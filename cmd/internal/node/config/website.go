package config

import (
	"net"
	"net/url"
	"slices"

	"catena/s3api/website"
)

// LocalWebsiteDomain needs no DNS, because browsers resolve the names below it to their own machine.
const LocalWebsiteDomain = "web.localhost"

// Website has the settings of the listener for websites.
type Website struct {
	// Address is empty if there is no listener.
	Address string
	Domains []string
	// URL is that of a domain behind a proxy. It may be empty.
	URL string
}

func (w Website) check() []error {
	const example = "sites.example.net"
	return slices.Concat(checkDomains("website-domain", example, w.Domains), checkDomains("website-url", example, hostsOf(w.URL)))
}

// hostsOf returns the host names of those URLs that have one.
func hostsOf(urls ...string) (names []string) {
	for _, text := range urls {
		u, err := url.Parse(text)
		if err == nil && u.Hostname() != "" {
			names = append(names, website.HostName(u.Host))
		}
	}
	return names
}

// AllDomains returns the domains that the listener serves, the preferred one first.
func (w Website) AllDomains() []string {
	if w.Address == "" {
		return nil
	}
	return slices.Concat(hostsOf(w.URL), w.Domains, []string{LocalWebsiteDomain})
}

// WebsiteHosts returns the host names of websites. It reserves those that the settings give to the console and to S3.
func (c Config) WebsiteHosts() website.Hosts {
	reserved := hostsOf(c.ConsoleURL, c.S3URL, "//"+c.ConsoleAddress, "//"+c.Admin)
	return website.Hosts{Domains: c.Website.AllDomains(), Reserved: append(reserved, c.Domains...)}
}

// WebsiteURL returns the address at which browsers reach the preferred domain, or nil without a listener.
func (c Config) WebsiteURL() *url.URL {
	if c.Website.Address == "" {
		return nil
	}
	if c.Website.URL != "" {
		u, _ := url.Parse(c.Website.URL) // checkURLs has parsed it
		return u
	}
	u, usualPort := &url.URL{Scheme: "http", Host: c.Website.AllDomains()[0]}, "80"
	if c.TLSCert != "" || c.TLSSelfSigned {
		u.Scheme, usualPort = "https", "443"
	}
	if _, port, _ := net.SplitHostPort(c.Website.Address); port != usualPort {
		u.Host += ":" + port
	}
	return u
}
