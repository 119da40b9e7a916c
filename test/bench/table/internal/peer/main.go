// Peer is the timed program of the baselines in Go. Its arguments are "inbox" or "dbos", and the URL of a PostgreSQL
// server. Its works have the names of ours.
package main

import (
	"log"
	"os"

	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
)

func main() {
	open := inboxWorks
	if os.Args[1] == "dbos" {
		open = dbosWorks
	}

	works, err := open(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(turn.Serve(works))
}
