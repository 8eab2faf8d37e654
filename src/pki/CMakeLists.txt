phalanx_room(pki ROOMS ground gossip PRIVATE sodium crypto)
