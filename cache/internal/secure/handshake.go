// Package secure encrypts and authenticates the connections between caches, and limits the number of connections that
// are not authenticated.
//
// If the instances have a key, a stream uses TLS 1.3, and both ends prove inside it that they have the key.
//
// [NewGuard] creates a certificate only because TLS needs one. Nobody checks it, so a wrong clock does no harm.
// Each end proves the key by HMAC-SHA256(key, role ‖ binding). binding is the channel binding of RFC
// 9266: 32 bytes that both ends of one TLS connection derive from its secrets and its whole transcript.
//
//	client → server   4  id of the client's first key
//	                 32  HMAC(key, "client" ‖ binding)
//	server → client   1  1: the key is one of the server's; 0: refused, closed
//	                 32  HMAC(that key, "server" ‖ binding)
//
// A man in the middle has two TLS connections with different bindings, so he cannot pass on a proof
// from one to the other. He cannot send a proof back to its author either, because the roles differ.
// Nothing is negotiated: there is one version of TLS, one kind of proof, no tickets and no early data.
package secure

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
)

const (
	bindingLabel = "EXPORTER-Channel-Binding"
	bindingSize  = 32
	roleClient   = "client"
	roleServer   = "server"
)

// The first byte received on a connection identifies the type of the connection (PROTOCOL.md §10).
const (
	FirstGossip = 244  // gossip; memberlist begins its connections with a label
	FirstStream = 'I'  // an unencrypted stream, or a DeathNotice
	FirstTLS    = 0x16 // an encrypted stream
)

// Reasons why a handshake fails.
var (
	ErrWrongKey = errors.New("cache: the other end has none of this cluster's keys, or belongs to another cluster")
	ErrNeedsKey = errors.New("cache: the connection is not encrypted, but this cluster has a key")
	ErrHasNoKey = errors.New("cache: the connection is encrypted at one end only, because the other end has no key")
)

// noKeyAlert is the TLS alert access_denied. An instance that has no key sends it in reply to a TLS
// handshake.
var noKeyAlert = [...]byte{0x15, 3, 3, 0, 2, 2, 49}

// Client performs the client side of the TLS handshake and of the key check. It does nothing if this instance
// is configured to send plaintext.
func (g *Guard) Client(c *Conn) error {
	keys := g.keys.Load()
	if keys.SendsPlain {
		return nil
	}

	binding, err := c.encrypt(tls.Client)
	if err != nil {
		return err
	}

	k := keys.stream[0]
	if _, err := c.Write(slices.Concat(k.id(), k.prove(roleClient, binding))); err != nil {
		return err
	}

	var reply [1 + keySize]byte
	n, err := io.ReadFull(c, reply[:])
	refused := n > 0 && reply[0] != 1
	forged := err == nil && !hmac.Equal(reply[1:], k.prove(roleServer, binding))
	if refused || forged {
		return ErrWrongKey
	}

	c.setKey(k)
	return err
}

// Server secures an incoming stream, which begins with the byte first. It refuses plaintext if that is not accepted,
// and TLS if there are no keys.
func (g *Guard) Server(c *Conn, first byte) error {
	keys := g.keys.Load()
	switch {
	case first == FirstStream && !keys.AcceptsPlain:
		return ErrNeedsKey
	case first == FirstStream:
		return nil
	case len(keys.stream) == 0:
		// Send a TLS alert before closing, so that the peer can log why it was refused.
		_, _ = c.Write(noKeyAlert[:])
		return ErrHasNoKey
	}

	binding, err := c.encrypt(tls.Server, g.cert)
	if err != nil {
		return err
	}

	var proof [keyIDSize + keySize]byte
	if _, err := io.ReadFull(c, proof[:]); err != nil {
		return err
	}

	for _, k := range keys.stream {
		if hmac.Equal(proof[:], slices.Concat(k.id(), k.prove(roleClient, binding))) {
			c.setKey(k)
			_, err := c.Write(append([]byte{1}, k.prove(roleServer, binding)...))
			return err
		}
	}

	_, _ = c.Write([]byte{0})
	return ErrWrongKey
}

// setKey records the key with which the peer has authenticated. Only now does the connection get a large read
// buffer.
func (c *Conn) setKey(k streamKey) {
	c.key = k
	c.in = bufio.NewReaderSize(c.in, tlsBufferSize)
}

// encrypt begins TLS, as the client or as the server, and returns the channel binding: 32 bytes that only the
// two ends of this connection have.
func (c *Conn) encrypt(end func(net.Conn, *tls.Config) *tls.Conn, certs ...tls.Certificate) ([]byte, error) {
	c.tls = end(tlsTransport{c}, &tls.Config{
		MinVersion:                  tls.VersionTLS13,
		Certificates:                certs,
		InsecureSkipVerify:          true, // the HMACs after the handshake prove the key, not the certificate
		SessionTicketsDisabled:      true,
		DynamicRecordSizingDisabled: true,
	})

	if err := c.tls.Handshake(); err != nil {
		if !hasKnownCause(err) {
			err = fmt.Errorf("%w: %w", frame.ErrMalformed, err)
		}
		return nil, err
	}

	state := c.tls.ConnectionState()
	return state.ExportKeyingMaterial(bindingLabel, nil, bindingSize)
}

// hasKnownCause reports whether a failed TLS handshake has another cause than malformed data.
func hasKnownCause(err error) bool {
	_, network := errors.AsType[net.Error](err)
	_, dead := errors.AsType[*DeadError](err)
	ended := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	answered := dead || errors.Is(err, ErrHasNoKey) // The answer was not TLS.
	return network || ended || answered
}

// selfSignedCert makes a certificate for this process.
func selfSignedCert() (tls.Certificate, error) {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // cannot fail with this reader
	template := new(x509.Certificate)
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("cache: cannot create the TLS certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}
