# Builds with the compiler and the libraries in build/pinned, if scripts/setup.sh has installed the
# tools there; see third_party/README.md. Must be included before project().

file(REAL_PATH ${CMAKE_CURRENT_SOURCE_DIR} checkout)
if(NOT EXISTS ${checkout}/build/pinned/tools)
  return()
endif()
set(PHALANX_PINNED_TOOLS ${checkout}/build/pinned/tools)
set(PHALANX_FETCH_ALL ON)

block(PROPAGATE CMAKE_PREFIX_PATH CMAKE_C_FLAGS_INIT CMAKE_EXE_LINKER_FLAGS_INIT)
  set(tools ${PHALANX_PINNED_TOOLS})
  set(release ${checkout}/build/pinned/release)
  set(CMAKE_C_COMPILER ${tools}/bin/gcc CACHE FILEPATH "")
  set(CMAKE_CXX_COMPILER ${tools}/bin/g++ CACHE FILEPATH "")
  set(PROTOBUF_PROTOS ${tools}/include CACHE PATH "")

  # The archive must name no folder of this checkout, and conda-forge's own specs would add those of the tools.
  if(PHALANX_ARCHIVE)
    add_compile_options(-specs=builtin.specs)
    add_link_options(-specs=builtin.specs)
    return()
  endif()

  # The tools bring other versions of some libraries, so those of the release come first.
  set(CMAKE_PREFIX_PATH ${release} ${tools})
  set(CMAKE_C_FLAGS_INIT "-isystem \"${release}/include\"")

  # The programs run on the pinned glibc, as the system's may be too old. Unlike RUNPATH, RPATH also
  # applies to the libraries that they load.
  file(GLOB loader ${release}/*/sysroot/lib64/ld-linux*)
  get_filename_component(glibc ${loader} DIRECTORY)
  set(CMAKE_EXE_LINKER_FLAGS_INIT
    "\"-Wl,--dynamic-linker=${loader},--disable-new-dtags,-rpath,${glibc}:${release}/lib\"")
endblock()
