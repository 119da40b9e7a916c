// Package ping33 encodes and decodes the pings of Interlok's protocol 3.3 (PROTOCOL.md §11.1).
package ping33

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// The following constants are the sizes of a ping and of its fields in bytes, in version 3.3 of the protocol
// (PROTOCOL.md §11.1). Java instances of Interlok before 3.8 send pings of the size SizeOld, which have
// no host and no port.
const (
	Size    = 70
	SizeOld = Size - pingID
	MaxHost = 40
	MaxPort = 6

	// These are the offsets of two fields.
	pingPort = MaxHost
	pingID   = pingPort + MaxPort
)

// The following constants are the types of a ping, which say whether its sender is master or slave.
const (
	Master uint32 = 1
	Slave  uint32 = 2
)

// Ping is a decoded ping, the only message in version 3.3 of the protocol.
type Ping struct {
	Host     string // host of the sender, 1 to 40 bytes of text; "" = this ping has neither host nor port
	Port     uint16 // port on which the sender accepts pings over TCP; 0 = it accepts none
	Instance heartbeat.InstanceID
	Type     uint32 // role of the sender: Master or Slave
	// Position is the sender's place in the order in which the slaves become master, from 1. It is 0 if the sender is
	// master, or has no place yet.
	Position int32
}

func (p *Ping) validate() error {
	switch {
	case p.Host != "" && !cleanHost(p.Host),
		p.Instance.IsZero(),
		p.Type != Master && p.Type != Slave,
		p.Position < 0:
		return heartbeat.ErrField
	}
	return nil
}

// cleanHost reports whether s fits the host field of a ping, and consists of printable characters without spaces.
func cleanHost(s string) bool {
	isUnclean := func(r rune) bool { return r == utf8.RuneError || !unicode.IsGraphic(r) || unicode.IsSpace(r) }
	fits := len(s) > 0 && len(s) <= MaxHost
	return fits && utf8.ValidString(s) && !strings.ContainsFunc(s, isUnclean)
}

// AppendBinary appends the encoded ping to dst: 70 bytes, or 24 if the ping has no host. It returns
// [heartbeat.ErrField] if a field has an invalid value.
func (p *Ping) AppendBinary(dst []byte) ([]byte, error) {
	if err := p.validate(); err != nil {
		return dst, err
	}

	if p.Host != "" {
		var sender [pingID]byte
		copy(sender[:], p.Host)
		copy(sender[pingPort:], strconv.Itoa(int(p.Port)))
		dst = append(dst, sender[:]...)
	}

	dst = append(dst, p.Instance[:]...)
	dst = binary.BigEndian.AppendUint32(dst, p.Type)
	return binary.BigEndian.AppendUint32(dst, uint32(p.Position)), nil
}

// UnmarshalBinary decodes a ping of 70 or 24 bytes into p. It checks all fields strictly, because other
// datagrams of these sizes cannot be recognised in any other way. The text fields must be text followed by
// zeros, the type must be known, and the position must not be negative. If decoding fails, p is empty, and
// the error is [heartbeat.ErrShort], [heartbeat.ErrLength] or [heartbeat.ErrField].
func (p *Ping) UnmarshalBinary(b []byte) error {
	*p = Ping{}

	var q Ping
	switch {
	case len(b) > Size:
		return heartbeat.ErrLength
	case len(b) == Size:
		host, hostIsText := unpad(b[:pingPort])
		port, portIsText := unpad(b[pingPort:pingID])
		n, isPort := parsePort(string(port))
		validHost := hostIsText && len(host) > 0
		validPort := portIsText && isPort
		if !validHost || !validPort {
			return heartbeat.ErrField
		}

		q.Host = string(host)
		q.Port = n
		b = b[pingID:]
	case len(b) != SizeOld:
		return heartbeat.ErrShort
	}

	q.Instance = heartbeat.InstanceID(b[:16])
	q.Type = binary.BigEndian.Uint32(b[16:])
	q.Position = int32(binary.BigEndian.Uint32(b[20:]))
	if err := q.validate(); err != nil {
		return err
	}

	*p = q
	return nil
}

// unpad returns the text in a zero-padded field of a ping. It also trims white space, as the Java
// implementation does.
func unpad(b []byte) (text []byte, ok bool) {
	text = bytes.TrimFunc(b, func(r rune) bool { return r <= ' ' })
	return text, bytes.IndexByte(text, 0) < 0
}

func parsePort(s string) (uint16, bool) {
	n, err := strconv.ParseUint(s, 10, 16)
	return uint16(n), err == nil
}

// Name returns the name of the ping's sender. It is host:port, with brackets around an IPv6 address, or the
// UUID of the sender if the ping has no host.
func (p *Ping) Name() string {
	host := p.Host
	if host == "" {
		return p.Instance.UUID()
	}
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.Itoa(int(p.Port))
}

// Instance makes an instance id for protocol version 3.3 from 128 random bits. The id is a version 8
// UUID, whereas Java instances use version 4. One bit of the id records whether the instance's position in
// the order of takeover is configured. If it is, peers do not take the position that the instance announces.
func Instance(random [16]byte, configured bool) heartbeat.InstanceID {
	id := heartbeat.InstanceID(random)

	// Set the version of the UUID to 8, and its variant to the standard one.
	id[6] = id[6]&0x0f | 0x80
	id[8] = id[8]&0x3f | 0x80

	// The lowest bit of byte 7 says whether the position is configured.
	id[7] &^= 1
	if configured {
		id[7] |= 1
	}
	return id
}

// IsInstance reports whether the id was made by [Instance] rather than by a Java instance. The second
// result is the flag that was passed to Instance.
func IsInstance(id heartbeat.InstanceID) (ours, configured bool) {
	ours = id[6]>>4 == 8 && id[8]>>6 == 2
	return ours, ours && id[7]&1 == 1
}

// Codec converts between packets and the pings of protocol version 3.3. It can be used in place of a
// [Codec]. A ping carries only a packet's instance id, position and role (master or slave). A Codec is
// not safe for concurrent use.
type Codec struct {
	host string
	port uint16
	seq  uint64
}

// NewCodec returns a codec whose pings name this host and port as their sender. The port is 0 if pings
// are sent by multicast.
func NewCodec(host string, port uint16) (*Codec, error) {
	if !cleanHost(host) {
		return nil, fmt.Errorf("heartbeat: the host %q must be 1 to %d bytes of text: %w", host, MaxHost,
			heartbeat.ErrField)
	}
	return &Codec{host: host, port: port}, nil
}

// Name returns host:port, the name under which other instances see this one.
func (c *Codec) Name() string {
	return (&Ping{Host: c.host, Port: c.port}).Name()
}

// Seal encodes the packet p as a 70-byte ping and appends it to dst. To select the old 24-byte format, which
// has no host, set p.Name to p.Instance.UUID(). Seal returns [heartbeat.ErrField] if p.Instance is zero.
func (c *Codec) Seal(dst []byte, p *heartbeat.Packet) ([]byte, error) {
	q := Ping{Host: c.host, Port: c.port, Instance: p.Instance, Type: Slave, Position: int32(p.Position)}
	if p.State.Reigns() {
		q.Type = Master
		q.Position = 0
	}
	if p.Name == p.Instance.UUID() {
		q.Host = ""
	}
	return q.AppendBinary(dst)
}

// Open decodes the ping b into p, as a heartbeat of a master or a slave. Pings have no sequence numbers, so
// Open numbers them in the order of the calls. The position is capped at 65535. After an error, p is empty.
func (c *Codec) Open(b []byte, p *heartbeat.Packet) error {
	*p = heartbeat.Packet{Heard: p.Heard[:0]}
	var q Ping
	if err := q.UnmarshalBinary(b); err != nil {
		return err
	}

	c.seq++
	p.Kind = heartbeat.KindHeartbeat
	p.State = heartbeat.StateSlave
	p.Flags = heartbeat.FlagCandidate
	if q.Type == Master {
		p.State = heartbeat.StateMaster
	}

	p.Instance = q.Instance
	p.Seq = c.seq
	p.Position = uint16(min(q.Position, math.MaxUint16))
	p.Name = q.Name()
	return nil
}
