phalanx_room(debug ROOMS findings health incidents series ground PRIVATE civetweb json-c z)

# The dashboard's modules as one file, so that a browser asks once and not thirty times. It exports
# what they export, for tests.
find_program(ESBUILD esbuild REQUIRED)
file(GLOB modules CONFIGURE_DEPENDS page/*.js)
list(REMOVE_ITEM modules ${CMAKE_CURRENT_SOURCE_DIR}/page/load.js)
list(TRANSFORM modules REPLACE "(.+)" "export * from \"\\1\";\n" OUTPUT_VARIABLE exports)
list(JOIN exports "" exports)
file(GLOB_RECURSE jsdiff ${CMAKE_SOURCE_DIR}/third_party/jsdiff/*.js)
set(entry ${CMAKE_CURRENT_BINARY_DIR}/modules.js)
set(dashboard ${CMAKE_CURRENT_BINARY_DIR}/dashboard.js)
file(CONFIGURE OUTPUT ${entry} CONTENT "${exports}")
add_custom_command(
  OUTPUT ${dashboard}
  COMMAND ${ESBUILD} ${entry} --bundle --format=esm --log-level=warning --outfile=${dashboard}
  DEPENDS ${modules} ${jsdiff} ${entry}
  COMMENT "Bundling the dashboard"
  VERBATIM)

# The dashboard's files, in the program (assets.h).
find_program(GZIP gzip REQUIRED)
file(GLOB assets CONFIGURE_DEPENDS page/*.html page/*.css page/*.svg)
list(APPEND assets
  ${CMAKE_CURRENT_SOURCE_DIR}/page/load.js
  ${dashboard}
  ${CMAKE_SOURCE_DIR}/third_party/uplot/uplot.js
  ${CMAKE_SOURCE_DIR}/third_party/uplot/uplot.css)
set(table ${CMAKE_CURRENT_BINARY_DIR}/assets_table.c)
set(embed ${CMAKE_SOURCE_DIR}/cmake/assets.cmake)
add_custom_command(
  OUTPUT ${table}
  COMMAND ${CMAKE_COMMAND} "-DFILES=${assets}" -DGZIP=${GZIP} -DOUTPUT=${table} -P ${embed}
  DEPENDS ${assets} ${embed}
  COMMENT "Compressing the dashboard"
  VERBATIM)
target_sources(phalanx_debug PRIVATE ${table})
