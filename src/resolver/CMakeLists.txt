phalanx_room(resolver ROOMS ground PRIVATE cares)
