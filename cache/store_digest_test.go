package cache

import "testing"

const gossipDigHex = "01 bb000000000000000000000000000000 0000000000000001 " +
	"0000000000000002 0000000000000003 ff00000000000004"

func TestDigestBytes(t *testing.T) {
	d, id := digest{Pos{1, 2}, 3, 0xff00000000000004}, InstanceID{0xbb}
	b := fromHex(t, gossipDigHex)
	if got := d.append(nil, id); string(got) != string(b) || len(b) != digestSize {
		t.Errorf("written %x, want %x", got, b)
	}
	if gotID, got, err := parseDigest(append(b, 1)); err != nil || got != d || gotID != id {
		t.Errorf("read %v %+v, %v", gotID, got, err)
	}
	for _, bad := range [][]byte{nil, b[:digestSize-1], append([]byte{2}, b[1:]...)} {
		if _, _, err := parseDigest(bad); err == nil {
			t.Errorf("%x is a digest", bad)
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
