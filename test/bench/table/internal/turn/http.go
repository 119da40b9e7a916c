package turn

import (
	"cmp"
	"io"
	"net/http"
)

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
