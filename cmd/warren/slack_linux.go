package main

import (
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// timerSlack is how late the kernel may end a sleep, in nanoseconds. The default is 50 µs.
const timerSlack = 2e6

// relaxTimers lets the kernel end the sleeps of this process up to timerSlack late. While a system
// call such as fsync is under way, Go's runtime looks 20 µs later whether it still is, again and
// again (sysmon in runtime/proc.go). At 1,000 messages a second, that took a sixth of a node's CPU.
//
// A thread takes the value of the one that started it, and Go starts threads before main. So the
// program sets the value and begins anew: the process keeps its id, and its value (see
// PR_SET_TIMERSLACK in prctl(2)). If the system refuses any of this, the node runs without it.
func relaxTimers() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if now, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err != nil || now >= timerSlack {
		return
	}
	program, err := os.Executable()
	if err != nil || unix.Prctl(unix.PR_SET_TIMERSLACK, timerSlack, 0, 0, 0) != nil {
		return
	}
	_ = syscall.Exec(program, os.Args, os.Environ()) // returns only if it fails
}
