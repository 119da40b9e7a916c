package franz

import "fmt"

// Kafka stores an offset under the name of its topic, so a late commit can land in a topic that was created anew. The
// metadata of each commit is therefore a mark, which says what the offset belongs to:
//
//	interlok-ha OFFSET "CLUSTER-ID" TOPIC-ID-IN-HEX NUMBER-OF-PARTITIONS
//
// Readers ignore further fields. An offset without a mark is valid. So is one that a tool has changed, or has copied to
// another Kafka cluster, together with its metadata.
const markFormat = "interlok-ha %d %q %x %d"

func mark(offset int64, t topicState) string {
	return fmt.Sprintf(markFormat, offset, t.cluster, t.id, t.partitions)
}

// storedOffset is an offset of the group.
type storedOffset struct {
	at int64
	// topic has the fields of the mark, and is zero if there is none.
	topic topicState
}

func parseStored(offset int64, metadata string) storedOffset {
	var s storedOffset
	var id []byte
	_, err := fmt.Sscanf(metadata, markFormat, &s.at, &s.topic.cluster, &id, &s.topic.partitions)
	if err != nil || s.at != offset || len(id) != len(s.topic.id) {
		return storedOffset{at: offset}
	}
	s.topic.id = [16]byte(id)
	return s
}

func (s storedOffset) isMarked() bool { return s.topic.partitions > 0 }

// isOfFormer reports whether the offset belongs to a deleted topic with the same name as t.
func (s storedOffset) isOfFormer(t topicState) bool {
	return s.topic.cluster == t.cluster && differ(s.topic.id, t.id)
}
