package api

import (
	"net/http"
	"strings"
)

// Cross-origin requests (Fetch standard, 3.3). A browser shows a response to a page only if the response names the page's origin.
// Before the browser sends a request that a plain HTML form couldn't send, it asks for permission with OPTIONS.

// vary declares that the response depends on a header of the request.
func (c *call) vary(header string) {
	if before := c.w.Header()["Vary"]; len(before) > 0 {
		header = before[0] + ", " + header
	}
	c.setHeader("Vary", header)
}

// allowOrigin allows pages of the allowed origins to read the response. If there are no allowed origins, no response depends on the
// origin.
func (c *call) allowOrigin() {
	if len(c.s.pages) == 0 {
		return
	}
	c.vary("Origin")
	origin := c.r.Header.Get("Origin")
	if !c.s.pages[origin] {
		return
	}
	h := c.w.Header()
	h["Access-Control-Allow-Origin"] = []string{origin}
	h["Access-Control-Expose-Headers"] = []string{"*"}
}

// allowRequest answers the preflight request of a browser, which asks whether a page may use a method and headers.
func (c *call) allowRequest(methods string) {
	h := c.w.Header()
	if len(h["Access-Control-Allow-Origin"]) == 0 || len(c.r.Header["Access-Control-Request-Method"]) == 0 {
		return
	}
	h["Access-Control-Allow-Methods"] = []string{methods}
	if wanted := c.r.Header["Access-Control-Request-Headers"]; len(wanted) > 0 {
		c.vary("Access-Control-Request-Headers")
		h["Access-Control-Allow-Headers"] = []string{strings.Join(wanted, ", ")} // "*" doesn't include Authorization
	}
	h["Access-Control-Max-Age"] = []string{"600"}
}

// canonicalOrigin returns an origin as browsers send it: in lower case, and without the default port of its scheme.
func canonicalOrigin(s string) string {
	s = strings.ToLower(s)
	for scheme, port := range map[string]string{"https://": ":443", "http://": ":80"} {
		if strings.HasPrefix(s, scheme) {
			return strings.TrimSuffix(s, port)
		}
	}
	return s
}

// checkSite refuses a request from a web page of another site. Browsers and net/http treat every GET request as harmless.
// checkSite is for GET requests that aren't.
func (s *Server) checkSite(r *http.Request) error {
	asPost := *r
	asPost.Method = http.MethodPost
	return s.origins.Check(&asPost)
}
