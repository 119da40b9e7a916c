// Order sends one order to the server in the folder above, and prints the receipt. Its call outlasts a takeover.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
)

// policy makes a call wait until a master listens, and repeats a call that a takeover has interrupted.
const policy = `{"methodConfig": [{"name": [{}], "waitForReady": true, "timeout": "90s", "retryPolicy": {
	"maxAttempts": 5, "initialBackoff": "1s", "maxBackoff": "8s", "backoffMultiplier": 2,
	"retryableStatusCodes": ["UNAVAILABLE"]}}]}`

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: order ADDRESS IDEMPOTENCY-KEY ITEM")
	}
	address, key, item := os.Args[1], os.Args[2], os.Args[3]

	// Without keepalive, the client would keep waiting for a machine that has lost power.
	conn, err := grpc.NewClient(address, grpc.WithDefaultServiceConfig(policy),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}

	ctx := metadata.AppendToOutgoingContext(context.Background(), "account", "ann", "idempotency-key", key)
	request := &pb.SimpleRequest{Payload: &pb.Payload{Body: []byte(item)}}
	reply, err := pb.NewTestServiceClient(conn).UnaryCall(ctx, request)
	if err != nil {
		log.Fatal(err) // after Unavailable or DeadlineExceeded, call again later with the same key
	}
	fmt.Printf("%s\n", reply.GetPayload().GetBody())
}
