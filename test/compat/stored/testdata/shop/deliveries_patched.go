package main

import (
	"crypto/sha256"
	"fmt"
)

// A message of quotes has a record of more than 1 KiB, so cache.copy has its later versions as patches. The argument of
// its open call depends on each byte of a result that those patches leave out.
func init() {
	handle("quotes", func(d delivery) error {
		text, err := d.effect("draft", "kettle", func(c call) (text string, err error) {
			for n := range 300 {
				text += fmt.Sprint("item ", n, ". ")
			}
			_, err = c.succeed()
			return text, err
		})
		if err != nil {
			return err
		}

		receipt, err := d.effect("charge", "kettle", call.succeed)
		if err == nil {
			_, err = d.effect("ship", fmt.Sprintf("%x", sha256.Sum256([]byte(text+receipt))), call.hang)
		}
		return err
	})
}
