package ha

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
)

// A slave forwards a request as any proxy does, so that the master's access log and middleware find the client in
// X-Forwarded-For. OnMaster restores the original request before it calls the handler. The original values travel in
// clientHeader. The slave signs that header with a secret that the master sent it when it connected, so that no client
// can choose its own RemoteAddr.
const (
	clientHeader = "Interlok-Ha-Client"

	forHeader   = "X-Forwarded-For"
	hostHeader  = "X-Forwarded-Host"
	protoHeader = "X-Forwarded-Proto"
)

// proxyHeaders are the headers that httputil.ReverseProxy removes.
var proxyHeaders = []string{"Forwarded", forHeader, hostHeader, protoHeader}

// describeClient sets the headers of a forwarded request that say where it came from. It signs them with the
// master's secret, which is empty if this instance has not received the master's greeting.
func describeClient(p *httputil.ProxyRequest, secret string) {
	in := p.In.Header
	out := p.Out.Header
	p.SetXForwarded()

	original := url.Values{"addr": {p.In.RemoteAddr}}
	for _, name := range proxyHeaders {
		if values := in.Values(name); len(values) > 0 {
			out[name] = values
			original[name] = values
		}
	}
	if ip, _, err := net.SplitHostPort(p.In.RemoteAddr); err == nil && original.Has(forHeader) {
		out.Set(forHeader, strings.Join(original[forHeader], ", ")+", "+ip)
	}
	if p.In.TLS != nil {
		original.Set("tls", "")
	}

	if secret != "" {
		text := original.Encode()
		out.Set(clientHeader, sign(secret, text)+" "+text)
	}
}

// asReceived returns a forwarded request with the RemoteAddr and proxy headers that it had when the first instance
// received it, provided that their signature matches secret. It returns r itself if r was not forwarded.
func asReceived(r *http.Request, secret string) *http.Request {
	if r.Header.Get(forwardedHeader) == "" {
		return r
	}

	signature, text, _ := strings.Cut(r.Header.Get(clientHeader), " ")
	r = r.WithContext(r.Context()) // Clone would copy the trailers before they have arrived
	r.Header = r.Header.Clone()
	r.Header.Del(forwardedHeader)
	r.Header.Del(clientHeader)

	original, err := url.ParseQuery(text)
	if err != nil || !hmac.Equal([]byte(signature), []byte(sign(secret, text))) {
		return r
	}

	r.RemoteAddr = original.Get("addr")
	if original.Has("tls") && r.TLS == nil && !original.Has(protoHeader) {
		original.Set(protoHeader, "https") // nothing else would show that the client has used TLS
	}

	for _, name := range proxyHeaders {
		r.Header.Del(name)
		if original.Has(name) {
			r.Header[name] = original[name]
		}
	}
	return r
}

func sign(secret, text string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil))
}
