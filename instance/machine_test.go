package instance

import "testing"

func TestMemoryIsFull(t *testing.T) {
	for info, want := range map[string]bool{
		"": false,
		"MemTotal: 1000 kB\nMemAvailable: 15 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n":      true,
		"MemTotal: 1000 kB\nMemAvailable: 15 kB\nSwapTotal: 1000 kB\nSwapFree: 500 kB\n": false,
	} {
		if got := isMemoryFull([]byte(info)); got != want {
			t.Errorf("isMemoryFull(%q) = %v, want %v", info, got, want)
		}
	}
}
