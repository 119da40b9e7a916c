// Lean is the service of TestRows. The test's own binary links Kafka, PostgreSQL and a whole instance, so its memory
// says little about profiler.Each. The last argument is the socket that sends the loads.
package main

import (
	"context"
	"encoding/json"
	"log"
	"net"
	"os"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/bench/hooks/internal/rows"
)

func main() { log.Fatal(serve(os.Args[len(os.Args)-1])) }

// serve answers each load that it receives with its result.
func serve(control string) error {
	p, err := profiler.Connect(context.Background())
	if err != nil {
		return err
	}
	conn, err := net.Dial("unix", control)
	if err != nil {
		return err
	}

	loads := json.NewDecoder(conn)
	for {
		var load rows.Load
		if err := loads.Decode(&load); err != nil {
			return err
		}

		result, err := rows.Split(p, load)
		if err != nil {
			return err
		}
		if err := json.NewEncoder(conn).Encode(result); err != nil {
			return err
		}
	}
}
