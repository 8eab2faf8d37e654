phalanx_room(monitor ROOMS findings health pki ground PRIVATE curl)
