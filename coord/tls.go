package coord

import (
	"bytes"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"strings"
)

// handshakeFailed reports whether an attempt failed in the TLS handshake, so that the member has read no request.
func handshakeFailed(err error) bool {
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
		return strings.Contains(alert.Err.Error(), "certificate") // crypto/tls doesn't export the alerts
	}
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	return unverified || errors.Is(err, http.ErrSchemeMismatch)
}

// expectsTLS reports whether this is the response of a TLS port to a plain request.
func expectsTLS(resp *http.Response, body []byte) bool {
	return resp.StatusCode == http.StatusBadRequest && bytes.Contains(body, []byte("HTTP request to an HTTPS server"))
}
