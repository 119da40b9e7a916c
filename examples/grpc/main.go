// Grpc is a server of gRPC that carries out each order once, also through a takeover. It borrows gRPC's test service,
// so that it needs no generated code. Start it in this folder, and call it with the client in the folder order:
//
//	go build -o shop . && interlok-ha dev --rehearse -- ./shop 127.0.0.1:7000
//	go run ./order 127.0.0.1:7000 o-27 kettle
package main

import (
	"context"
	"log"
	"net"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/interlok-ha/interlok-ha/profiler"
	grpchook "github.com/interlok-ha/interlok-ha/profiler/grpc"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: shop ADDRESS")
	}

	p, err := profiler.Connect(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}

	// Deliver has to be the last interceptor. The policy permits the pings by which a client notices a dead machine.
	orders := p.Workflow("orders", profiler.Timeout(time.Minute))
	server := grpc.NewServer(
		grpc.ChainUnaryInterceptor(grpchook.Deliver(orders, grpchook.Options{Caller: account})),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second}))
	pb.RegisterTestServiceServer(server, shop{})
	log.Fatal(server.Serve(listener))
}

// account returns who has sent a call. In your own server, return what your authentication has found.
func account(ctx context.Context) string {
	return strings.Join(metadata.ValueFromIncomingContext(ctx, "account"), ",")
}

type shop struct {
	pb.UnimplementedTestServiceServer
}

// UnaryCall carries out the order in the request's payload, and replies with the receipt.
func (shop) UnaryCall(ctx context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	switch receipt, err := fulfil(ctx, r.GetPayload().GetBody()); {
	case err == nil:
		return &pb.SimpleResponse{Payload: &pb.Payload{Body: []byte(receipt)}}, nil
	case profiler.IsPermanent(err):
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	default:
		return nil, status.Error(codes.Unavailable, err.Error()) // the client retries only this code
	}
}
