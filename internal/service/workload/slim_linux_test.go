package workload

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// smapsEntry returns the lines of one mapping, with the given sizes of its modified pages in memory and in swap space.
func smapsEntry(header string, anonymous, swapped int) string {
	return fmt.Sprintf("%s\nRss:    64 kB\nAnonymous:    %d kB\nSwap:    %d kB\nSwapPss:    0 kB\nVmFlags: rd mr\n",
		header, anonymous, swapped)
}

func TestSlimDropsOnlyWhatCanBeReloaded(t *testing.T) {
	smaps := smapsEntry("1000-2000 r-xp 00000000 fe:00 95    /usr/bin/interlok-ha", 0, 0) +
		smapsEntry("2000-3000 r--p 00001000 fe:00 95    /usr/bin/interlok-ha (deleted)", 0, 0) +
		smapsEntry("3000-4000 rw-p 00002000 fe:00 95    /usr/bin/interlok-ha", 0, 0) +
		smapsEntry("4000-5000 r--p 00000000 fe:00 96    /lib/relocated.so", 40, 0) +
		smapsEntry("5000-6000 r--p 00000000 fe:00 97    /lib/swapped.so", 0, 4) +
		smapsEntry("6000-7000 r--s 00000000 fe:00 98    /var/shared", 0, 0) +
		smapsEntry("7000-8000 r-xp 00000000 00:00 0     [vdso]", 0, 0) +
		smapsEntry("8000-9000 r--p 00000000 00:00 0 ", 0, 0)

	want := []mapping{{0x1000, 0x2000}, {0x2000, 0x3000}}
	if got := reloadableMappings(strings.NewReader(smaps)); !slices.Equal(got, want) {
		t.Errorf("reloadable mappings = %x, want %x", got, want)
	}
}

func TestSlimFindsTheCodeOfThisProcess(t *testing.T) {
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	if len(reloadableMappings(strings.NewReader(string(smaps)))) == 0 {
		t.Errorf("found no reloadable mapping in:\n%s", smaps)
	}
}

// The keeper runs without garbage collection, so memory that Slim allocates is never freed.
func TestSlimAllocatesNothingForEachLine(t *testing.T) {
	smaps := strings.Repeat(smapsEntry("1000-2000 rw-p 00000000 00:00 0 ", 4, 0), 1000)
	const limit = 100 // Other goroutines may allocate a little meanwhile.
	if got := testing.AllocsPerRun(5, func() { reloadableMappings(strings.NewReader(smaps)) }); got > limit {
		t.Errorf("reading 1,000 mappings has allocated %v times, want at most %d", got, limit)
	}
}
