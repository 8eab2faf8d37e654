/* Planted bugs: special builds of the simulators and of some tests can switch one on, to show that
 * the tests catch it. In every other build PLANTED() is false, and the compiler removes the bug. */
#ifndef PHALANX_PLANT_H
#define PHALANX_PLANT_H

#ifdef PHALANX_PLANTS
#include <stdbool.h>
bool plant_is(const char *name); /* test/sim/plant_table.c, test/planted/chosen.c */
#define PLANTED(name) plant_is(#name)
#else
#define PLANTED(name) 0
#endif

#endif
