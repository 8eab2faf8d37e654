#include "phalanx/shared/rollout/rollout.h"
