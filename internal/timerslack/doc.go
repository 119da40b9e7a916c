// Package timerslack allows Linux to end the sleeps of an instance up to 1 ms late. Go's monitor thread sleeps for only
// 20 µs at a time during each sync of the disk, and with the default slack it causes half of a delivery's wake-ups.
//
// Each thread has its own slack. New threads and processes inherit it, and execve(2) keeps it; see PR_SET_TIMERSLACK in
// prctl(2). The monitor thread starts before any code of the program, and changing another thread's slack needs a
// capability. So the program has to execute itself again.
package timerslack
