package cache

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// A copy is intact after a restart only if its files are undamaged, and it was durable or has stopped gracefully.
func TestIntactAfterRestart(t *testing.T) {
	system.MostlyWaits(t)
	// A change returns what a file has instead of b, or nil if it is deleted.
	type change func(b []byte, between int) []byte
	deleted := func([]byte, int) []byte { return nil }
	flipped := func(b []byte, _ int) []byte { return flipBit(b, len(b)-6) }
	for name, c := range map[string]struct {
		file   string
		change change
		intact bool
	}{
		"as it was":                {copyFileName, func(b []byte, _ int) []byte { return b }, true},
		"zeros after the copy":     {copyFileName, func(b []byte, _ int) []byte { return append(b, 0, 0, 0, 0) }, true},
		"copy deleted":             {copyFileName, deleted, false},
		"copy empty":               {copyFileName, func(b []byte, _ int) []byte { return b[:0] }, false},
		"copy cut between frames":  {copyFileName, func(b []byte, between int) []byte { return b[:between] }, false},
		"copy cut within a frame":  {copyFileName, func(b []byte, _ int) []byte { return b[:len(b)-1] }, false},
		"copy with a flipped bit":  {copyFileName, flipped, false},
		"intact deleted":           {intactFileName, deleted, false},
		"intact cut short":         {intactFileName, func(b []byte, _ int) []byte { return b[:len(b)-1] }, false},
		"intact with flipped bit":  {intactFileName, flipped, false},
		"intact of a later format": {intactFileName, func(b []byte, _ int) []byte { return flipBit(b, 7) }, false},
	} {
		for _, how := range []struct{ durable, graceful bool }{{true, true}, {true, false}, {false, true}, {}} {
			t.Run(fmt.Sprintf("%s, %+v", name, how), func(t *testing.T) {
				dir, between := twoWrites(t, how.durable, how.graceful)
				file := filepath.Join(dir, c.file)
				if b, err := os.ReadFile(file); err == nil {
					if b = c.change(b, between); b != nil {
						write(t, file, b)
					} else if err := os.Remove(file); err != nil {
						t.Fatal(err)
					}
				}

				want := c.intact && (how.durable || how.graceful)
				if got := openCache(t, keptBy(dir, how.durable)).Integrity(); got.Intact != want {
					t.Errorf("%+v, want intact %v", got, want)
				}
			})
		}
	}
}

// The file "intact" keeps its released format.
func TestVoucherBytes(t *testing.T) {
	want := "ILHINTA1\x01" + "\x00\x00\x00\x00\x00\x00\x00\x03" + "\x00\x00\x00\x00\x00\x00\x01\x02" +
		"\xd4\x7d\xcd\xf3"
	if got := (positionFile{Durable: true, Pos: Pos{Epoch: 3, N: 258}}).marshal(); !bytes.Equal(got, []byte(want)) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// An instance that commits in memory is intact after a graceful stop only, whatever it did before. One that commits
// on disk is intact after a crash too, once the file "intact" says that it is durable.
func TestIntactWhenTheSettingChanges(t *testing.T) {
	for _, wasDurable := range []bool{false, true} {
		for _, isDurable := range []bool{false, true} {
			t.Run(fmt.Sprintf("durable %v, then %v", wasDurable, isDurable), func(t *testing.T) {
				dir, _ := twoWrites(t, wasDurable, stoppedGracefully)
				a := start(t, "a", keptBy(dir, isDurable))
				if got := a.Integrity(); !got.Intact || got.Durable && !isDurable {
					t.Errorf("at the start: %+v, want intact, and durable only if so configured", got)
				}

				a.SetVoters(alone())
				a.promote(2)
				a.put("k", "v")
				await(t, "the file \"intact\" follows the setting", func() (ok bool) {
					a.withReplica(func(*replica) { ok = !isDurable || a.disk.intactFileSaysDurable })
					return ok
				})

				want := Integrity{Intact: isDurable, Durable: isDurable}
				restarted := openCache(t, keptBy(dirAfterCrash(t, dir), isDurable))
				want.LastWork = restarted.Pos()
				if got := restarted.Integrity(); got != want {
					t.Errorf("after a crash: %+v, want %+v", got, want)
				}

				a.stop()
				if got := openCache(t, keptBy(dir, isDurable)).Integrity(); !got.Intact {
					t.Errorf("after a graceful stop: %+v, want intact", got)
				}
			})
		}
	}
}

// A copy that has lost records is not intact, even after restarts, until it has caught up with a master.
func TestIntactAgainAfterCatchingUp(t *testing.T) {
	for _, durable := range []bool{false, true} {
		t.Run(fmt.Sprint("durable ", durable), func(t *testing.T) {
			dir, between := twoWrites(t, durable, stoppedGracefully)
			a := start(t, "a", keptBy(dirAfterCrash(t, dir), durable))

			// Instance a has both writes, and b loses the second.
			if err := os.Truncate(filepath.Join(dir, copyFileName), int64(between)); err != nil {
				t.Fatal(err)
			}
			start(t, "b", keptBy(dir, durable)).stop()
			b := start(t, "b", keptBy(dir, durable))
			if b.Integrity().Intact {
				t.Error("a graceful stop has made the copy intact")
			}

			a.SetVoters(withVoters(b))
			a.promote(2)
			a.lead(2, b)
			a.put("k", "v")
			b.stop()
			if got := openCache(t, keptBy(dir, durable)).Integrity(); !got.Intact {
				t.Errorf("after it has caught up: %+v", got)
			}
		})
	}
}

// An earlier release has acknowledged records in memory, and left the file "intact" as it was.
func TestNotIntactAfterDowngrade(t *testing.T) {
	dir, _ := twoWrites(t, commitsOnDisk, stoppedGracefully)
	downgraded := func(cfg *Config) {
		keptBy(dir, commitsOnDisk)(cfg)
		cfg.Downgraded = true
	}
	if got := openCache(t, downgraded).Integrity(); got.Intact || got.Durable {
		t.Errorf("integrity after a downgrade = %+v, want neither intact nor durable", got)
	}
	if _, err := os.Stat(filepath.Join(dir, intactFileName)); err == nil {
		t.Error("the file is left for the next start")
	}
}

// A voter that has lost both files still says that it is durable, so that the others wait for a whole disk.
func TestDurableWithoutFiles(t *testing.T) {
	if got := openCache(t, keptBy(t.TempDir(), commitsOnDisk)).Integrity(); got.Intact || !got.Durable {
		t.Errorf("integrity without files = %+v, want durable but not intact", got)
	}
}

// A call of Held (a fence) relies on a commit even in an asynchronous cache. Before the first one returns, master and
// slave have noted that on their disks. A plain put or a Flush causes no such note.
func TestRelianceOutlastsACrash(t *testing.T) {
	in := func(dir string) func(*Config) {
		return func(cfg *Config) {
			cfg.Quorum, cfg.Dir = true, dir
			cfg.Unkept = true // no record survives, as if the crash came before the first write
			cfg.SocketTimeout = time.Minute
		}
	}

	dirs := []string{t.TempDir(), t.TempDir()}
	a, b := start(t, "a", in(dirs[0])), start(t, "b", in(dirs[1]))

	wantRelied := func(when string, relied bool) {
		t.Helper()
		for i, running := range []*instance{a, b} {
			now, later := running.Integrity().Relied, openCache(t, in(dirAfterCrash(t, dirs[i]))).Integrity().Relied
			if now != relied || later != relied {
				t.Errorf("%s, copy %d: relied %v, and %v after a crash, want %v", when, i, now, later, relied)
			}
		}
	}

	a.SetVoters(withVoters(b))
	a.promote(1)
	a.lead(1, b)

	a.put("plain", "v")
	if err := a.Flush(t.Context()); err != nil { // as a hand-over does
		t.Fatal(err)
	}
	wantRelied("after a plain put", false)

	if err := a.Held(t.Context(), a.writeRecord()); err != nil {
		t.Fatal(err)
	}
	wantRelied("after a fence", true)
}

// If the file "relied" cannot be created, a running instance tries again until it succeeds.
func TestRelianceAfterAFullDisk(t *testing.T) {
	simulate(t, func(t *testing.T, sim *simulation) {
		dir := t.TempDir()
		a := sim.start("a", func(cfg *Config) { cfg.Dir, cfg.SocketTimeout = dir, time.Minute })

		name := filepath.Join(dir, reliedFileName)
		if err := os.Mkdir(name, 0o700); err != nil { // the file cannot be created, not even by root
			t.Fatal(err)
		}
		a.ensureReliedFile()

		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
		await(t, "the note is written", func() bool { _, err := os.Stat(name); return err == nil })
	})
}

// Without a quorum, Integrity.Relied is set once a fence has relied on a copy in memory. A graceful stop clears it,
// unless the instance has crashed before.
func TestRelianceWithoutAQuorum(t *testing.T) {
	in := func(dir string) func(*Config) {
		return func(cfg *Config) { cfg.Dir, cfg.SocketTimeout = dir, time.Minute }
	}

	masterDir, slaveDir := t.TempDir(), t.TempDir()
	master, slave := start(t, "a", in(masterDir)), start(t, "b", in(slaveDir))
	reliedAfterFence := func() bool {
		if err := master.HeldOrAlone(t.Context(), master.writeRecord()); err != nil {
			t.Fatal(err)
		}
		return master.Integrity().Relied
	}

	master.promote(1)
	if reliedAfterFence() {
		t.Error("a commit on the master's disk is noted")
	}

	master.lead(1, slave)
	if !reliedAfterFence() {
		t.Error("a commit in memory is not noted")
	}

	afterCrash := dirAfterCrash(t, slaveDir)
	slave.stop()
	if openCache(t, in(slaveDir)).Integrity().Relied {
		t.Error("the note outlasts a graceful stop")
	}

	start(t, "b", in(afterCrash)).stop()
	if !openCache(t, in(afterCrash)).Integrity().Relied {
		t.Error("the note is gone after a crash and a graceful stop, without a master in between")
	}
}

// dirWithMark returns a directory with a copy that ends at record 11 of epoch 1, and with one more file.
func dirWithMark(t *testing.T, name string, content []byte) string {
	t.Helper()
	dir := dirWithCopyFile(t, copyFileWith(logFrameFrom(11, recordOfPut("a", "1"))))
	write(t, filepath.Join(dir, name), content)
	return dir
}

func TestIntegritySaysThatAnInstanceKeepsNoCopy(t *testing.T) {
	configured := openCache(t).Cache
	configured.cfg.NoCopy = true
	short := openCache(t).Cache
	short.copyState = copyTooLarge

	for name, c := range map[string]*Cache{"by its configuration": configured, "for lack of memory": short} {
		t.Run(name, func(t *testing.T) {
			if !c.Integrity().None {
				t.Errorf("an instance without a copy %s claims to have one", name)
			}
		})
	}
}

// The copy ends at record 11, and the file "intact" names a record. The copy of a durable instance is intact if it has
// at least that record. Any other copy has to end exactly there.
func TestIntactFileVouchesOnlyForTheCopyThatItDescribes(t *testing.T) {
	mark := func(durable bool, n uint64) []byte {
		return positionFile{Durable: durable, Pos: Pos{Epoch: 1, N: n}}.marshal()
	}
	for name, c := range map[string]struct {
		file   []byte
		intact bool
		events []string
	}{
		"durable, at the end":         {mark(commitsOnDisk, 11), true, nil},
		"durable, before the end":     {mark(commitsOnDisk, 10), true, nil},
		"durable, beyond the end":     {mark(commitsOnDisk, 12), false, []string{"lacks records"}},
		"not durable, at the end":     {mark(commitsInMemory, 11), true, nil},
		"not durable, before the end": {mark(commitsInMemory, 10), false, nil},
		"not durable, beyond the end": {mark(commitsInMemory, 12), false, nil},
		"damaged": {
			withFlippedBit(mark(commitsOnDisk, 11)), false, []string{"the file intact is damaged"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := openOnFakeDisk(t, dirWithMark(t, intactFileName, c.file), withDurableCommits)
			a.wantDiskEvents(c.events...)
			if got := a.Integrity().Intact; got != c.intact {
				t.Errorf("intact: %v, want %v", got, c.intact)
			}
		})
	}
}

func TestDowngradedInstanceIsDurableOnceItHasWrittenTheIntactFile(t *testing.T) {
	outdated := positionFile{Durable: true, Pos: Pos{Epoch: 1, N: 11}}.marshal()
	a := openOnFakeDisk(t, dirWithMark(t, intactFileName, outdated), withDurableCommits, afterDowngrade)
	if a.Integrity().Durable {
		t.Error("the instance trusts the file that an old release has left")
	}

	a.promote(2)
	a.disk.save(whileRunning)
	if !a.Integrity().Durable {
		t.Error("the instance does not trust the file that it has written")
	}
}

func TestDurableCopyWakesItsDiskOnlyWhenItBecomesIntact(t *testing.T) {
	a := openOnFakeDisk(t, t.TempDir(), withDurableCommits)
	a.becomeIntact()
	select {
	case <-a.disk.wake:
	default:
		t.Error("the disk was not woken to write the file intact")
	}

	a.becomeIntact()
	if len(a.disk.wake) > 0 {
		t.Error("the disk was woken for a copy that was intact already")
	}
}

func TestRemovingAMissingIntactFileSucceeds(t *testing.T) {
	d := disk{dir: t.TempDir()}
	wantErrorText(t, d.removeIntactFile(), "")
}

func TestIntactFileIsWrittenWhenDurableOrAtTheStopOfAQuorum(t *testing.T) {
	for name, c := range map[string]struct {
		config        func(*Config)
		last, written bool
	}{
		"durable":                {withDurableCommits, whileRunning, true},
		"a quorum":               {byQuorum, whileRunning, false},
		"a quorum, at the stop":  {byQuorum, atStop, true},
		"no quorum, at the stop": {nil, atStop, false},
	} {
		t.Run(name, func(t *testing.T) {
			a := savedMaster(t, c.config)
			a.disk.save(c.last)
			if got := a.hasFile(intactFileName); got != c.written {
				t.Errorf("the file was written: %v, want %v", got, c.written)
			}
		})
	}
}

func TestIntactFileIsNotWrittenWhileAcknowledgedRecordsAreOnlyInMemory(t *testing.T) {
	a := savedMaster(t, byQuorum)
	a.writeRecord()

	a.must(a.disk.writeIntactFile())
	if a.hasFile(intactFileName) {
		t.Error("the file vouches for a copy that lacks the last record")
	}
}

// The file "intact" is made read-only, so another write would show as a disk error.
func TestIntactFileIsNotWrittenAgainForTheSamePosition(t *testing.T) {
	a := savedMaster(t, withDurableCommits)
	a.disk.intactFile = a.readOnly(a.disk.intactFile)

	a.disk.save(whileRunning)
	a.wantDiskFault("")
}

func TestIntactFileReplacesALongerDamagedOne(t *testing.T) {
	a := openOnFakeDisk(t, dirWithMark(t, intactFileName, make([]byte, 100)), withDurableCommits)
	a.promote(2)

	a.disk.save(whileRunning)
	if got, ok := a.disk.readPositionFile(intactFileName); !ok || got.Pos != a.Pos() {
		t.Errorf("the file has %v and is valid: %v, want %v", got.Pos, ok, a.Pos())
	}
}

func TestDiskReportsWhyTheIntactFileCannotBeOpened(t *testing.T) {
	a := openOnFakeDisk(t, t.TempDir(), withDurableCommits)
	a.blockFile(intactFileName)
	a.promote(1)

	a.disk.save(whileRunning)
	a.wantDiskFault("open " + a.path(intactFileName))
}

// The loaded log ends at record 11 of epoch 1. A commit point from the file "committed" is cut to that end, and is
// ignored if it is damaged or of another epoch.
func TestStoredCommitPointCountsOnlyForItsOwnLog(t *testing.T) {
	for name, c := range map[string]struct {
		file []byte
		want uint64
	}{
		"within the log": {positionFile{Pos: Pos{Epoch: 1, N: 10}}.marshal(), 10},
		"beyond the log": {positionFile{Pos: Pos{Epoch: 1, N: 12}}.marshal(), 11},
		"another epoch":  {positionFile{Pos: Pos{Epoch: 2, N: 10}}.marshal(), 0},
		"damaged":        {withFlippedBit(positionFile{Pos: Pos{Epoch: 1, N: 10}}.marshal()), 0},
	} {
		t.Run(name, func(t *testing.T) {
			a := openOnFakeDisk(t, dirWithMark(t, committedFileName, c.file), byQuorum)
			if got := a.local.knownCommitPoint; got != c.want {
				t.Errorf("commit point = %d, want %d", got, c.want)
			}
		})
	}
}

func TestCommitPointIsStoredWithAQuorumAfterAnIntervalOrAtTheStop(t *testing.T) {
	for name, c := range map[string]struct {
		config       func(*Config)
		wait         time.Duration
		last, stored bool
	}{
		"within the interval": {byQuorum, commitPointInterval - 1, whileRunning, false},
		"after the interval":  {byQuorum, commitPointInterval, whileRunning, true},
		"at the stop":         {byQuorum, 0, atStop, true},
		"without a quorum":    {nil, commitPointInterval, atStop, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := savedMaster(t, c.config)
				time.Sleep(c.wait)

				a.disk.save(c.last)
				if got := a.hasFile(committedFileName); got != c.stored {
					t.Errorf("the commit point was stored: %v, want %v", got, c.stored)
				}
			})
		})
	}
}

func TestCommitPointIsNotStoredAgainIfItIsUnchangedOrUnknown(t *testing.T) {
	a := savedMaster(t, byQuorum)
	a.disk.storeCommitPoint(atStop)
	a.must(os.Remove(a.path(committedFileName)))

	a.disk.storeCommitPoint(atStop)
	if a.hasFile(committedFileName) {
		t.Fatal("the same commit point was stored again")
	}

	a.replaceCopy(newReplica(&a.cfg))
	a.disk.storeCommitPoint(atStop)
	if a.hasFile(committedFileName) {
		t.Error("the commit point 0 was stored")
	}
}

// The file "relied" says that callers rely on commits although the cache is asynchronous. A synchronous cache neither
// reads nor creates it.
func TestSynchronousCacheIgnoresTheReliedFile(t *testing.T) {
	if openOnFakeDisk(t, dirWithMark(t, reliedFileName, nil), synchronous).Integrity().Relied {
		t.Error("the file of an earlier start counts for a synchronous cache")
	}

	a := openOnFakeDisk(t, t.TempDir(), synchronous)
	a.ensureReliedFile()
	if a.hasFile(reliedFileName) {
		t.Error("a synchronous cache has created the file")
	}
}

func TestReliedFileOfAnEarlierStartIsNotWrittenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openOnFakeDisk(t, dirWithMark(t, reliedFileName, []byte("earlier")))
		a.ensureReliedFile()
		if got := string(read(t, a.path(reliedFileName))); got != "earlier" {
			t.Errorf("the file has %q, want it unchanged", got)
		}
	})
}

func TestCacheWithoutADirectoryNotesRelianceOnlyInMemory(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		a := openCache(t, withLogOfOneMiB)
		a.ensureReliedFile()
		if !a.Integrity().Relied {
			t.Error("the reliance was not noted")
		}
		if a.hasFile(reliedFileName) {
			t.Error("the file was created in the working directory")
		}
	})
}

func TestFailureToCreateTheReliedFileIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := openOnFakeDisk(t, t.TempDir())
		a.blockFile(reliedFileName)

		a.ensureReliedFile()
		if got := a.log.String(); !strings.Contains(got, "may lose entries unnoticed") {
			t.Errorf("log = %q, want a warning", got)
		}
	})
}

// The file "relied" makes the next master warn that commits may be lost. A graceful stop that has lost nothing removes
// it. With a quorum it stays, because the file "intact" already shows that nothing was lost.
func TestStopRemovesTheReliedFileOnlyWithoutAQuorumAndWithAllRecordsOnDisk(t *testing.T) {
	for name, c := range map[string]struct{ quorum, unsaved, stays bool }{
		"all records on disk":    {},
		"a record is not synced": {unsaved: true, stays: true},
		"a quorum":               {quorum: true, stays: true},
	} {
		t.Run(name, func(t *testing.T) {
			a := savedMaster(t, func(cfg *Config) { cfg.Quorum = c.quorum })
			write(t, a.path(reliedFileName), nil)
			if c.unsaved {
				a.writeRecord()
			}

			a.disk.removeReliedFile()
			if got := a.hasFile(reliedFileName); got != c.stays {
				t.Errorf("the file stays: %v, want %v", got, c.stays)
			}
		})
	}
}

// These constants name the boolean arguments of keptBy and twoWrites.
const (
	commitsOnDisk, commitsInMemory = true, false
	stoppedGracefully              = true
)
