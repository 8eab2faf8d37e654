phalanx_room(gossip ROOMS resolver ground PRIVATE sodium)
