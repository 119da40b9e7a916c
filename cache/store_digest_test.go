package cache

import "testing"

const gossipDigHex = "01 bb000000000000000000000000000000 0000000000000001 " +
	"0000000000000002 0000000000000003 ff00000000000004"

// A digest has a fixed encoding. The parser ignores further bytes, and rejects a short input or another version.
func TestDigestBytes(t *testing.T) {
	d, id := digest{Pos{Epoch: 1, N: 2}, 3, 0xff00000000000004}, InstanceID{0xbb}
	encoded := fromHex(t, gossipDigHex)
	if got := d.append(nil, id); string(got) != string(encoded) || len(encoded) != digestSize {
		t.Errorf("written %x, want %x", got, encoded)
	}

	if gotID, got, err := parseDigest(append(encoded, 1)); err != nil || got != d || gotID != id {
		t.Errorf("parseDigest = %v, %+v, %v, want %v, %+v", gotID, got, err, id, d)
	}

	for _, bad := range [][]byte{nil, encoded[:digestSize-1], append([]byte{2}, encoded[1:]...)} {
		if _, _, err := parseDigest(bad); err == nil {
			t.Errorf("parseDigest(%x) succeeds, want an error", bad)
		}
	}
}

func FuzzDigest(f *testing.F) {
	f.Add(fromHex(f, gossipDigHex))
	f.Fuzz(func(t *testing.T, b []byte) {
		if id, d, err := parseDigest(b); err == nil && string(d.append(nil, id)) != string(b[:digestSize]) {
			t.Errorf("%x comes back as %x", b, d.append(nil, id))
		}
	})
}

const digestSize = 49 // bytes of an encoded gossipDigest
