phalanx_room(auth ROOMS ground kv pki PRIVATE sodium crypt crypto json-c)
