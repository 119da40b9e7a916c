package stream

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

// answerAll answers each line, except for the call "ignored".
func answerAll(far *os.File) {
	for lines := bufio.NewScanner(far); lines.Scan(); {
		if tag, text, _ := strings.Cut(lines.Text(), "\t"); text != "ignored" {
			fmt.Fprintf(far, "%s\t0\n", tag)
		}
	}
}

// restingStream returns a stream that has answered one call, so that its reading goroutine rests for the given time.
func restingStream(t *testing.T, period, rest time.Duration) (Calls, *os.File) {
	near, far := socketPair(t)
	go answerAll(far)

	calls := Calls{startStream(t.Name(), near, period, rest)}
	wantResult(t, request(calls, "first"), nil)
	for isResting := false; !isResting && rest == time.Hour; time.Sleep(time.Millisecond) {
		mu.Lock()
		isResting = calls.s.nobodyReads
		mu.Unlock()
	}
	return calls, far
}

func wantResult(t *testing.T, result <-chan error, want error) {
	t.Helper()
	select {
	case err := <-result:
		if !errors.Is(err, want) {
			t.Errorf("the call returns %v, want %v", err, want)
		}
	case <-time.After(30 * time.Second):
		t.Errorf("the call still waits, want %v", want)
	}
}

// The reading goroutine never wakes up by itself here, so a call hangs if the reading is not passed on.
func TestSomebodyReadsEachAnswer(t *testing.T) {
	calls, _ := restingStream(t, time.Hour, time.Hour)

	for _, callers := range []int{1, 2, 1, 3, 16, 1} {
		var running sync.WaitGroup
		for range callers {
			running.Go(func() {
				for i := 0; i < 200 && !t.Failed(); i++ {
					wantResult(t, request(calls, "call"), nil)
				}
			})
		}
		running.Wait()
	}
}

// The first caller reads for both. Its answer comes first, so it has to pass the reading on when it returns.
func TestCallerThatReadsPassesTheReadingOn(t *testing.T) {
	calls, far := restingStream(t, time.Hour, time.Hour)

	var results []<-chan error
	for want := 1; want <= 2; want++ {
		results = append(results, request(calls, "ignored"))
		for open := 0; open < want; time.Sleep(time.Millisecond) {
			mu.Lock()
			open = len(calls.s.open)
			mu.Unlock()
		}
	}

	const firstTag = 2 // restingStream has made the call with the tag 1.
	for i, result := range results {
		fmt.Fprintf(far, "%d\t0\n", firstTag+i)
		wantResult(t, result, nil)
	}
}

func TestCallerThatReadsNoticesSilenceAndAHangUp(t *testing.T) {
	calls, _ := restingStream(t, 100*time.Millisecond, time.Hour)
	wantResult(t, request(calls, "ignored"), ErrUnreachable)

	calls, far := restingStream(t, time.Hour, time.Hour)
	far.Close()
	wantResult(t, request(calls, "call"), ErrUnreachable)
}

func TestIdleStreamEndsWhenTheInstanceHangsUp(t *testing.T) {
	calls, far := restingStream(t, time.Hour, restTime)
	far.Close()

	select {
	case <-calls.s.gone:
	case <-time.After(30 * time.Second):
		t.Error("the stream is still open, want it to end")
	}
}
