/* Which planted bug is switched on in a directed test's second build: PHALANX_PLANT names it. */
#include "base/plant.h"

#include <stdlib.h>
#include <string.h>

static const char *chosen;

__attribute__((constructor)) static void choose(void) {
    chosen = getenv("PHALANX_PLANT");
}

bool plant_is(const char *name) {
    return chosen && strcmp(chosen, name) == 0;
}
