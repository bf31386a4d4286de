package malloc

/*
#include <malloc.h>
#include <stdlib.h>

// A Go init function would be too late: the runtime's first threads have their arenas by then.
__attribute__((constructor)) static void limit_arenas(void) {
#ifdef M_ARENA_MAX
	if (getenv("MALLOC_ARENA_MAX") == NULL) {
		mallopt(M_ARENA_MAX, 1);
	}
#endif
}
*/
import "C"
