package server

/*
#include <malloc.h>

static void limit_malloc(void) {
#ifdef M_ARENA_MAX
	mallopt(M_ARENA_MAX, 2);
	mallopt(M_MMAP_THRESHOLD, 1 << 20);
#endif
}
*/
import "C"

// In a build with cgo, Pebble allocates its cache with malloc. glibc gives threads their own arenas, and an arena keeps
// what is freed in it. So a cache of 192 MiB took more than 500. With few arenas, it takes a third less.
func init() {
	C.limit_malloc()
	cacheUsesMalloc = true
}
