package grpc

import (
	"strings"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// methodCache remembers the result of onlyReads for each method. It stays small, because a server calls a unary
// interceptor only for the methods that are registered.
type methodCache struct{ results sync.Map }

func (c *methodCache) onlyReads(method string) bool {
	result, ok := c.results.Load(method)
	if !ok {
		result = onlyReads(method)
		c.results.Store(method, result)
	}
	return result.(bool)
}

// onlyReads reports whether a method is known to change nothing, like GET in HTTP.
func onlyReads(method string) bool {
	name := strings.ReplaceAll(strings.TrimPrefix(method, "/"), "/", ".")
	if strings.HasPrefix(name, "grpc.health.v1.") {
		return true
	}

	descriptor, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	if err != nil {
		return false
	}
	options, _ := descriptor.Options().(*descriptorpb.MethodOptions)
	return options.GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS
}
