package cache

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func payloadOf(size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // It never fails.
	return string(b)
}

// valueAtStep returns a value like that of a message: its payload lies between a counter and a growing journal.
func valueAtStep(payload string, step int) string {
	return fmt.Sprint(step, payload, strings.Repeat("done;", step))
}

// saveStep writes a step of each key, and saves each write in a frame of its own.
func (i *instance) saveStep(payload string, step int, inFlight bool, keys ...string) {
	i.t.Helper()
	for _, key := range keys {
		i.write(valueAtStep(payload, step), inFlight, key)
		i.disk.save(whileRunning)
	}
}

// patchFrame returns a frame with the record n, which changes the entry k in flight from old to value. Further
// records follow it.
func patchFrame(n uint64, value string, base uint64, old string, further ...oplog.Record) []byte {
	q := oplog.RunQueue{Enabled: true}
	q.Add(n, []byte(value), base, []byte(old))

	batch := recordBatchFrom(n, append([]oplog.Record{recordInFlight(value)}, further...)...)
	header, records := batch[:oplog.BatchHeaderSize], batch[oplog.BatchHeaderSize:]
	return frame.New(frame.Live, oplog.AppendPatched(bytes.Clone(header), records, n, q.Between(nil, n, n)))
}

func recordInFlight(value string) oplog.Record {
	rec := recordOfPut("k", value)
	rec.Flags = oplog.FlagInFlight
	return rec
}

func TestFileGrowsWithTheNumberOfEffects(t *testing.T) {
	for _, result := range []string{"", strings.Repeat("r", 60)} {
		var sizes []int64
		for _, effects := range []int{100, 1000} {
			a := savedMaster(t)
			journal := ""
			for n := range effects {
				for _, effect := range []string{"begun", "done" + result} {
					a.write(fmt.Sprint(n, "orders", len(journal), journal, n, effect, "story"), asInFlight, "k")
					a.disk.save(whileRunning)
				}
				journal += fmt.Sprint(n, "done", result)
			}

			a.wantCompleteFile()
			sizes = append(sizes, a.disk.copyFileSize)
		}

		if sizes[1] > 12*sizes[0] {
			t.Errorf("with results of %d bytes, 100 and 1,000 effects write %d bytes, want at most 12 times as many",
				len(result), sizes)
		}
	}
}

// The messages are together larger than the log in memory, and than what a stream remembers for its deltas.
func TestPayloadIsWrittenOnceEvenAcrossARestart(t *testing.T) {
	payload := payloadOf(900 << 10)
	keys := strings.Fields("a b c d e f g h i j")
	a := savedMaster(t, withDefaultMemory, withLogOfOneMiB)
	a.saveStep(payload, 0, asInFlight, keys...)
	a.saveStep(payload, 1, asInFlight, keys...)

	again := openOnFakeDisk(t, dirAfterCrash(t, a.cfg.Dir), withDefaultMemory, withLogOfOneMiB)
	again.SetVoters(alone())
	again.promote(2)
	again.saveStep(payload, 2, asInFlight, keys...)
	again.saveStep(payload, 3, asFinished, keys...)

	again.wantCompleteFile()
	if got, most := again.disk.copyFileSize, int64(len(keys)*(len(payload)+1000)); got > most {
		t.Errorf("the file has %d bytes, want at most %d", got, most)
	}
}

func TestSlaveWritesAPayloadOnce(t *testing.T) {
	payload := payloadOf(10 << 10)
	s := savedMaster(t)
	for step := range 5 {
		rec := recordInFlight(valueAtStep(payload, step))
		s.withReplica(func(r *replica) { s.must(r.applyRecords(rec.Append(nil), 1)) })
		s.disk.save(whileRunning)
	}

	s.wantCompleteFile()
	if got := s.disk.copyFileSize; got > int64(2*len(payload)) {
		t.Errorf("the file has %d bytes, want little more than %d", got, len(payload))
	}
}

// A crash leaves the file cut at any byte of a patch, and a durable instance has zeros behind it.
func TestFileThatIsCutInAPatchHasTheVersionBefore(t *testing.T) {
	payload := payloadOf(2000)
	a := savedMaster(t)
	var ends []int
	var states []sums
	for step, inFlight := range []bool{asInFlight, asInFlight, asInFlight, asFinished} {
		a.saveStep(payload, step, inFlight, "k")
		ends = append(ends, int(a.disk.copyFileSize))
		states = append(states, a.sums())
	}

	file := read(t, a.path(copyFileName))
	if patches := len(file) - ends[0]; patches > len(payload) {
		t.Fatalf("the later steps take %d bytes, want patches", patches)
	}

	for size := ends[0]; size <= len(file); size += system.Count(7, 1) {
		for _, zeros := range []int{0, sectorSize} {
			cut := append(bytes.Clone(file[:size]), make([]byte, zeros)...)
			write(t, a.path(copyFileName), cut)

			var want sums
			for i, end := range ends {
				if bytes.HasPrefix(cut, file[:end]) {
					want = states[i]
				}
			}
			if got := sumsOf(a.loadCopy()); got != want {
				t.Fatalf("cut at %d with %d zeros, the file has %+v, want %+v", size, zeros, got, want)
			}
		}
	}
}

// Entries change, finish and vanish while compactions go on. The patches stand for more than the log in memory keeps.
func TestFileWithPatchesIsExactAfterEachFrame(t *testing.T) {
	payload := payloadOf(40 << 10)
	random := rand.New(rand.NewPCG(1, 2))
	a := savedMaster(t, withDefaultMemory, withLogOfOneMiB)
	states := map[uint64]sums{a.Pos().N: a.sums()}

	for step := range system.Count(70, 300) {
		for range 1 + random.IntN(2) {
			key := fmt.Sprint("k", random.IntN(12))
			switch action := random.IntN(30); {
			case action == 0:
				a.must(a.named().Remove(t.Context(), key))
			case action == 1:
				a.write("small", asInFlight, key)
			default:
				a.write(key+valueAtStep(payload, step), action > 2, key)
			}
			states[a.Pos().N] = a.sums()
		}

		if step%100 == 50 {
			a.makeCompactionDue()
		}
		a.writeOneFrame()
		if loaded := a.loadCopy(); sumsOf(loaded) != states[loaded.log.Last()] {
			t.Fatalf("step %d: the file differs from the state after record %d", step, loaded.log.Last())
		}
	}
}

func TestLoadBuildsOnlyTheValuesThatTheLogInMemoryKeeps(t *testing.T) {
	const steps = 500
	payload := payloadOf(100 << 10)
	a := savedMaster(t, withDefaultMemory, withLogOfOneMiB)
	for step := range steps {
		a.saveStep(payload, step, asInFlight, "k")
	}

	loaded := a.loadCopy()
	if sumsOf(loaded) != a.sums() {
		t.Fatal("the file differs from the copy in memory")
	}
	if got := loaded.log.AppendedBytes(); got > 2*loaded.log.Limit {
		t.Errorf("the load has passed %d bytes through the log, want little more than %d", got, loaded.log.Limit)
	}

	// A peer that lags gets whole records from the loaded log.
	step := steps - 4
	for n := loaded.log.Last() - 4; n < loaded.log.Last(); {
		n = loaded.log.Scan(n, func(rec *oplog.Record, _ uint64) {
			if rec.Flags != oplog.FlagInFlight || string(rec.Value) != valueAtStep(payload, step) {
				t.Errorf("the log lacks the whole record of step %d", step)
			}
			step++
		})
	}
	if step != steps {
		t.Errorf("the log has %d of the last 4 records", 4-steps+step)
	}
}

func TestPatchIsAppliedOnlyToItsBase(t *testing.T) {
	old, value := valueAtStep(payloadOf(2000), 1), valueAtStep(payloadOf(2000), 2)
	patch := patchFrame(12, value, 11, old)
	begun := logFrameFrom(11, recordInFlight(old))
	for name, c := range map[string]struct {
		file []byte
		want error
	}{
		"its base":         {copyFileWith(begun, patch), io.EOF},
		"another version":  {copyFileWith(begun, patchFrame(12, value, 9, old)), errMalformed},
		"no entry":         {copyFileWith(logFrameFrom(11, recordOfPut("other", old)), patch), errMalformed},
		"a finished entry": {copyFileWith(logFrameFrom(11, recordOfPut("k", old)), patch), errMalformed},
		"a shorter value":  {copyFileWith(logFrameFrom(11, recordInFlight(old[:500])), patch), errMalformed},
	} {
		f := loadedFile{replica: newReplica(&unlimitedConfig)}
		if err := f.load(bytes.NewReader(c.file), &unlimitedConfig); !errors.Is(err, c.want) {
			t.Errorf("%s: error = %v, want %v", name, err, c.want)
		}
	}
}

func TestSalvageNamesTheEntryWhosePatchesFollowADamagedOne(t *testing.T) {
	at := func(step int) string { return valueAtStep(payloadOf(2000), step) }
	file := copyFileWith(
		logFrameFrom(11, recordInFlight(at(0))),
		patchFrame(12, at(1), 11, at(0)),
		withFlippedBit(patchFrame(13, at(2), 12, at(1))),
		patchFrame(14, at(3), 13, at(2), recordOfPut("later", "v")),
	)

	lost, _, err := Format{}.Salvage(bytes.NewReader(file), nil, 0)
	var values []string
	for _, s := range lost {
		values = append(values, string(s.Value))
	}
	const says = `has lost the latest version of "k" (cache `
	if !strings.Contains(fmt.Sprint(err), says) || !slices.Equal(values, []string{at(1), "v"}) {
		t.Errorf("%d values are salvaged with the error %v, want step 1, a later one and %q", len(values), err, says)
	}

	ignore := func(string, *Entry) error { return nil }
	if err := readCopy(bytes.NewReader(file), ignore); !strings.Contains(fmt.Sprint(err), says) {
		t.Errorf("readCopy returns %v, want %q", err, says)
	}

	f, _ := salvageFile(bytes.NewReader(file), nil)
	if err := f.skippedPatchesError(14); err != nil {
		t.Errorf("the cluster has the last patch, but the error is %v", err)
	}

	rewritten := slices.Concat(file, logFrameFrom(16, recordOfPut("k", "finished")))
	if _, _, err := (Format{}).Salvage(bytes.NewReader(rewritten), nil, 0); err != nil {
		t.Errorf("a whole version follows the patches, but the error is %v", err)
	}
}

func TestFileOfFormat1GetsTheNewMagicBeforeItsLogGoesOn(t *testing.T) {
	payload := payloadOf(2000)
	file := copyFileWith(logFrameFrom(11, recordInFlight(valueAtStep(payload, 0))))
	copy(file, "ILHCOPY1")

	a := openOnFakeDisk(t, dirWithCopyFile(t, file))
	a.disk.save(whileRunning)
	if !bytes.Equal(read(t, a.path(copyFileName)), file) {
		t.Fatal("the file has changed before the log has")
	}
	a.must(verifyFile(a.path(copyFileName), clusterTag("test"), 11))
	if got := readOutline(bytes.NewReader(file), "test").lastWrite; got != 11 {
		t.Errorf("the last write of the outline is %d, want 11", got)
	}

	var atFirstSync []byte
	a.onSync[copyFileName] = func() (err error) {
		atFirstSync, err = os.ReadFile(filepath.Join(a.cfg.Dir, copyFileName))
		return err
	}
	a.SetVoters(alone())
	a.promote(2)
	a.saveStep(payload, 1, asInFlight, "k")

	if want := "ILHCOPY2" + string(file[len(diskMagic):]); string(atFirstSync) != want {
		t.Errorf("the first sync finds %d bytes that begin with %.8q, want %d with the new magic",
			len(atFirstSync), atFirstSync, len(want))
	}
	a.wantCompleteFile()
}

// FuzzLoadPatches changes the records of a file, but keeps their checksum right. Building each value must give the same
// entries as collecting the patches.
func FuzzLoadPatches(f *testing.F) {
	at := func(step int) string { return valueAtStep(payloadOf(8000), step) }
	recordsOf := func(b []byte) []byte { return b[frame.HeaderSize+oplog.BatchHeaderSize:] }
	f.Add(recordsOf(patchFrame(12, at(1), 11, at(0))), recordsOf(patchFrame(13, at(2), 12, at(1))))

	f.Fuzz(func(t *testing.T, first, second []byte) {
		file := copyFileWith(logFrameFrom(11, recordInFlight(at(0))))
		for i, record := range [][]byte{first, second} {
			header := recordBatchFrom(12+uint64(i), oplog.Record{})[:oplog.BatchHeaderSize]
			file = append(file, frame.New(frame.Live, append(header, record...))...)
		}

		var states []sums
		for _, ring := range []int64{1, 1 << 30} {
			cfg := Config{RingBytes: ring, MaxBytes: unlimitedConfig.MaxBytes}
			loaded := loadedFile{replica: newReplica(&cfg)}
			if err := loaded.load(bytes.NewReader(file), &cfg); errors.Is(err, io.EOF) {
				states = append(states, sumsOf(loaded.replica))
			}
		}
		if len(states) == 1 || len(slices.Compact(states)) > 1 {
			t.Errorf("the two loads give %+v, want equal results", states)
		}
	})
}

// BenchmarkLoadPatches loads a file in which one large message has taken many steps.
func BenchmarkLoadPatches(b *testing.B) {
	payload := payloadOf(900 << 10)
	for _, steps := range []uint64{1000, 10_000} {
		old := valueAtStep(payload, 0)
		file := copyFileWith(logFrameFrom(11, recordInFlight(old)))
		for step := range steps {
			value := valueAtStep(payload, int(step)+1)
			file = append(file, patchFrame(12+step, value, 11+step, old)...)
			old = value
		}

		b.Run(fmt.Sprint(steps), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				f := loadedFile{replica: newReplica(&unlimitedConfig)}
				if err := f.load(bytes.NewReader(file), &unlimitedConfig); !errors.Is(err, io.EOF) {
					b.Fatal(err)
				}
			}
		})
	}
}
