package franz

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// The log has one record of the first leader epoch, and four of the second. An offset of 3 in the first epoch therefore
// says that the broker has lost two records, and has used their offsets again.
func TestFixedPartitionResumesWhereItsLogWasTruncated(t *testing.T) {
	all, rest := []string{"new-1", "new-2", "new-3", "last"}, []string{"new-3", "last"}
	for name, c := range map[string]struct {
		edit func(*kadm.Offset, topicState)
		want []string
	}{
		"as committed":     {func(*kadm.Offset, topicState) {}, all},
		"without an epoch": {func(o *kadm.Offset, _ topicState) { o.LeaderEpoch = unknown }, rest},
		"set by a tool":    {func(o *kadm.Offset, _ topicState) { o.Metadata = "" }, rest},
		"moved by a tool":  {func(o *kadm.Offset, t topicState) { o.Metadata = mark(1, t) }, rest},
		"of another cluster": {func(o *kadm.Offset, t topicState) {
			t.cluster = "west"
			o.Metadata = mark(o.At, t)
		}, rest},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newTopic(t)
			admin := kadm.NewClient(k.client)
			opts := []kgo.Opt{kgo.ConsumerGroup("shop"), fixed(0)}

			k.produce(0, "last")
			first, _ := profilertest.New(t)
			k.consume(first, Options{}, succeed, opts...)
			offsets, err := admin.FetchOffsets(t.Context(), "shop")
			if err != nil {
				t.Fatal(err)
			}

			committed := offsets["orders"][0].Offset
			topic := parseStored(committed.At, committed.LeaderEpoch, committed.Metadata).topic
			committed.At, committed.Metadata = 3, mark(3, topic)
			c.edit(&committed, topic)
			err = admin.CommitAllOffsets(t.Context(), "shop", kadm.Offsets{"orders": {0: committed}})
			if err != nil {
				t.Fatal(err)
			}

			k.broker.ShufflePartitionLeaders()
			k.produce(0, all...)
			second, _ := profilertest.New(t)
			same(t, k.consume(second, Options{}, succeed, opts...), c.want...)
		})
	}
}
