package cache

import (
	"context"
	"slices"
	"strings"
	"testing"
)

// keysInAllBlocks returns the keys that a walk through each block visits.
func keysInAllBlocks(n *Named, wanted func(key string) bool) (keys []string) {
	blocks := n.Blocks()
	for block := range blocks.Versions {
		blocks.Walk(block, wanted, func(e *Entry) { keys = append(keys, e.Key) })
	}
	return keys
}

func TestBlockHasNoVersionWhileOneOfItsWritesIsUncommitted(t *testing.T) {
	a := openMaster(t, byQuorum)
	keys := numberedTestKeys(slotsPerPage)
	a.write("1", asFinished, keys...)

	// The last key lies in the second page. The version 0 stands for no version.
	a.putUncommitted(keys[len(keys)-1], "2")
	if got := a.named().Blocks().Versions[firstPageBlock+1]; got != 0 {
		t.Errorf("version before the commit = %d, want 0", got)
	}

	a.commitWithOwnVote()
	if a.named().Blocks().Versions[firstPageBlock+1] == 0 {
		t.Error("the block has no version after the commit")
	}
}

func TestEachPageHasAVersionWhileAllWritesAreCommitted(t *testing.T) {
	a := openMaster(t, byQuorum)
	a.write("1", asFinished, numberedTestKeys(slotsPerPage)...)

	if got := a.named().Blocks().Versions[firstPageBlock:]; len(got) != 2 || slices.Contains(got, 0) {
		t.Errorf("versions = %v, want two that are not 0", got)
	}
}

func TestBlocksShowAnEntryOnceUntilItsRemovalIsCommitted(t *testing.T) {
	a := openMaster(t, byQuorum, withOtherCache)

	// There are two pages, and the first one needs two batches.
	keys := numberedTestKeys(slotsPerPage)
	a.write(strings.Repeat("v", walkBatchBytes), asFinished, keys[0])
	a.write("1", asFinished, keys[1:]...)
	a.removeUncommitted("7")

	// Readers have never seen this entry.
	a.putUncommitted("brief", "1")
	a.removeUncommitted("brief")

	// This removal belongs to another cache.
	other := a.cacheNamed("other")
	_, err := other.Write(t.Context(), "foreign", nil, asFinished)
	wantCallResult(t, "Write", err, nil)
	wantCallResult(t, "Remove", other.Remove(impatientContext(), "foreign"), context.Canceled)

	wantKeysInAnyOrder(t, "the walk through all blocks", keysInAllBlocks(a.named(), nil), keys...)
}

func TestWalkOfABlockVisitsOnlyWantedKeys(t *testing.T) {
	a := openMaster(t, byQuorum)
	a.write("1", asFinished, "wanted", "wanted and removed", "unwanted", "unwanted and removed")
	a.removeUncommitted("wanted and removed")
	a.removeUncommitted("unwanted and removed")

	got := keysInAllBlocks(a.named(), func(key string) bool { return strings.HasPrefix(key, "wanted") })
	wantKeysInAnyOrder(t, "the walk through all blocks", got, "wanted", "wanted and removed")
}

func TestWalkOfPlacesVisitsOnlyTheirEntries(t *testing.T) {
	a := openMaster(t)
	a.write("1", asFinished, numberedTestKeys(slotsPerPage/2)...)
	blocks := a.named().Blocks()

	placeOf := map[string]byte{}
	blocks.WalkPlaces(firstPageBlock, nil, func(place byte, e *Entry) { placeOf[e.Key] = place })
	a.write("a longer value", asFinished, "7")

	var got []string
	places := []byte{placeOf["70"], placeOf["7"]}
	blocks.WalkPlaces(firstPageBlock, places, func(_ byte, e *Entry) { got = append(got, e.Key) })
	wantKeysInAnyOrder(t, "WalkPlaces", got, "7", "70")
}

// An entry that is removed before its batch is copied is not visited. That shows where a batch ends.
func TestWalkOfABlockCopiesLargeValuesInBatches(t *testing.T) {
	a := openMaster(t)
	a.write(strings.Repeat("v", walkBatchBytes), asFinished, "first", "second")

	var got []string
	a.named().Blocks().Walk(firstPageBlock, nil, func(e *Entry) {
		got = append(got, e.Key)
		wantCallResult(t, "Remove", a.named().Remove(t.Context(), "second"), nil)
	})
	wantKeysInAnyOrder(t, "Walk", got, "first")
}

func TestPeekInAMapFindsOnlyItsEntries(t *testing.T) {
	for key, want := range map[string]bool{"entry": true, "order": false, "missing": false} {
		t.Run(key, func(t *testing.T) {
			a := openMaster(t, asMaps(evictWhenFull))
			a.put("entry", "1")
			a.put("order", string(testMessage("order", 0)))

			blocks := a.named().Map().Blocks()

			if _, found := blocks.Peek(key); found != want {
				t.Errorf("Peek finds %q = %v, want %v", key, found, want)
			}
		})
	}
}

func TestWorkflowIsListedUntilTheRemovalOfItsLastRunIsCommitted(t *testing.T) {
	a := openMaster(t, byQuorum)
	a.write("1", asFinished, "flow/ending/1", "flow/busy/1", "flow/busy/2", "no run")
	for _, key := range []string{"flow/ending/1", "flow/busy/1", "no run"} {
		a.removeUncommitted(key)
	}
	wantKeysInAnyOrder(t, "RunWorkflows before the commit", a.named().RunWorkflows(), "busy", "ending")

	a.commitWithOwnVote()
	wantKeysInAnyOrder(t, "RunWorkflows after the commit", a.named().RunWorkflows(), "busy")
}
