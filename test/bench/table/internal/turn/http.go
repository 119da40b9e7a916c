package turn

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
)

// UnixClient returns a client that sends all requests to a Unix socket.
func UnixClient(socket string) *http.Client {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }
	return &http.Client{Transport: &http.Transport{DialContext: dial}}
}

// Get fails unless the answer to a request contains want.
func Get(client *http.Client, url, want string) error {
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	body := &Finder{Want: want}
	_, err = io.Copy(body, response.Body)
	return cmp.Or(Want("the status", response.StatusCode, http.StatusOK, err), body.Err())
}
