package vipholder

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/service/vip"
)

// This file sends the requests that add and remove addresses. Package netlink would wait for the answer to each, and
// allocate 64 KiB for it, which is too much for hundreds of addresses that are renewed three times a second.

// batchSize is how many requests share a system call. The errors of one batch have to fit the socket's buffer.
const batchSize = 32

// request adds, renews or removes an address.
type request struct {
	vip.Address
	index int           // index is the index of the interface.
	bits  int           // bits is the prefix length with which the kernel stores the address.
	flags uint32        // flags is a set of unix.IFA_F_….
	life  time.Duration // life is the lifetime of the address. With 0 the request removes the address.
	err   error         // err is the kernel's answer.
}

// marshal returns the request as a message of rtnetlink(7). The kernel answers it only with an error.
func (r *request) marshal(sequence int) []byte {
	ip := r.Prefix.Addr()
	m := nl.NewNetlinkRequest(unix.RTM_DELADDR, 0)
	m.Seq = uint32(sequence)

	header := nl.NewIfAddrmsg(familyOf(ip))
	header.Index = uint32(r.index)
	header.Prefixlen = uint8(r.bits)
	m.AddData(header)
	m.AddData(nl.NewRtAttr(unix.IFA_LOCAL, ip.AsSlice()))
	m.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, ip.AsSlice()))

	if r.life > 0 {
		m.Type = unix.RTM_NEWADDR
		m.Flags |= unix.NLM_F_CREATE | unix.NLM_F_REPLACE
		// Set only the valid lifetime, after which the kernel removes the address. The preferred lifetime stays
		// 0, so that the machine does not use the address as the source of its own connections.
		lifetimes := nl.IfaCacheInfo{IfaCacheinfo: unix.IfaCacheinfo{Valid: uint32(r.life / time.Second)}}
		m.AddData(nl.NewRtAttr(unix.IFA_CACHEINFO, lifetimes.Serialize()))
		m.AddData(nl.NewRtAttr(unix.IFA_FLAGS, nl.Uint32Attr(r.flags)))
	}
	return m.Serialize()
}

func familyOf(ip netip.Addr) int {
	if ip.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// execute sends requests to the kernel in their order, and stores the kernel's answer in each. Before each batch it
// calls late, and returns errLate if the result is true. Nothing can block between that call and the sending of the
// batch.
func execute(requests []*request, late func() bool) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer unix.Close(fd)

	for batch := range slices.Chunk(requests, batchSize) {
		var b []byte
		for i, r := range batch {
			b = append(b, r.marshal(i)...)
		}

		if late() {
			return errLate
		}
		if err := unix.Sendto(fd, b, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
			return err
		}
		if err := readErrors(fd, batch); err != nil {
			return err
		}
	}
	return nil
}

// readErrors reads the answers to a batch. They have all arrived, because the kernel processes the batch while it is
// being sent.
func readErrors(fd int, batch []*request) error {
	b := make([]byte, 1024)
	for {
		n, err := unix.Read(fd, b)
		if errors.Is(err, unix.EAGAIN) {
			return nil
		} else if err != nil {
			return err
		}

		answers, err := syscall.ParseNetlinkMessage(b[:n])
		if err != nil {
			return err
		}
		for _, m := range answers {
			if i := int(m.Header.Seq); m.Header.Type == unix.NLMSG_ERROR && len(m.Data) >= 4 && i < len(batch) {
				batch[i].err = unix.Errno(-int32(binary.NativeEndian.Uint32(m.Data)))
			}
		}
	}
}
