package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// device is where a directory is. number and disk are numbers of the form MAJOR:MINOR, or empty if they are unknown.
type device struct {
	// number is that of the file system. Directories with the same one share their free space. Two subvolumes of one btrfs
	// have different numbers, so they count as separate devices here, and at the start.
	number string
	// disk is that of the whole disk. Directories with the same one fail together.
	disk string
	// machine identifies the kernel that has assigned the numbers, or is empty if it is unknown.
	machine string
	// isSSD is set if the kernel reports the device as non-rotational.
	isSSD bool
}

// deviceOf returns the device that has a directory.
func deviceOf(dir string) device {
	var st unix.Stat_t
	if unix.Stat(dir, &st) != nil {
		return device{}
	}
	dev := uint64(st.Dev) //nolint:unconvert // the widths differ by platform
	number := fmt.Sprintf("%d:%d", unix.Major(dev), unix.Minor(dev))
	disk := diskOf(blockDevices, number)
	return device{number: number, disk: disk, machine: bootID(), isSSD: isSSD(blockDevices, disk)}
}

// bootID returns the random id that Linux chooses at each boot, or "" on other systems. Containers share it with their host.
func bootID() string {
	text, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // empty after an error
	return strings.TrimSpace(string(text))
}

// blockDevices is the directory in which Linux describes block devices.
const blockDevices = "/sys/dev/block"

// isSSD reports whether a whole disk is known to be non-rotational. See diskOf for sys.
func isSSD(sys, disk string) bool {
	text, err := os.ReadFile(filepath.Join(sys, disk, "queue", "rotational"))
	return err == nil && strings.TrimSpace(string(text)) == "0"
}

// diskOf returns the disk below a partition, or below a volume of the device mapper that uses only one. For any other device
// it returns its own number. sys is blockDevices, except in tests.
func diskOf(sys, number string) string {
	dir, err := filepath.EvalSymlinks(filepath.Join(sys, number))
	if err != nil {
		return number
	}
	below, _ := filepath.Glob(filepath.Join(dir, "slaves", "*")) // the pattern is valid
	if _, err := os.Stat(filepath.Join(dir, "partition")); err == nil {
		below = []string{filepath.Dir(dir)}
	}
	disk := number
	for i, d := range below {
		text, err := os.ReadFile(filepath.Join(d, "dev"))
		if err != nil {
			return number
		}
		found := diskOf(sys, strings.TrimSpace(string(text)))
		if i > 0 && found != disk {
			return number
		}
		disk = found
	}
	return disk
}
