// Package shop contains the parts of the example program "orders", which `interlok-ha demo` uses too.
//
// Start with [Work] (work.go), which corresponds to the code of your own service. It fetches an order, and charges and
// ships it with Deliver and Effect of package profiler. [Source] stands in for your queue, and [Sink] for your bank and
// your carrier. [Serve] and [Dial] connect them over a socket.
//
// The source delivers an order again until it is acknowledged, and the sink accepts each key only once. Without that
// check, an order could be shipped twice if its master dies during the shipment. Both also reject a fencing token that
// is smaller than one they have seen.
//
// Source and sink store nothing on disk.
package shop
