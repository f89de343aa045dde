# Prepares the manual for an installation. The files keep their folders, so the links between them work.
cmake_policy(VERSION 4.4)

file(REAL_PATH ${CMAKE_CURRENT_LIST_DIR}/../.. SLUICE_SOURCES)
file(GLOB_RECURSE SLUICE_PAGES RELATIVE ${SLUICE_SOURCES} ${SLUICE_SOURCES}/docs/*)
# Users also need these, whose places are fixed outside of docs/.
list(APPEND SLUICE_PAGES CHANGELOG.md SECURITY.md wire/README.md)

function(copy_unchanged file directory)
  cmake_path(GET file PARENT_PATH folder)
  file(COPY ${SLUICE_SOURCES}/${file} DESTINATION ${directory}/${folder})
endfunction()

# Copies a page with the pictures and configuration files that it links to. A link to any other file that is not
# installed becomes that file's path in the sources.
function(copy_page page directory)
  file(READ ${SLUICE_SOURCES}/${page} text)
  cmake_path(GET page PARENT_PATH folder)
  string(REPLACE "](" "<link>" marked "${text}")  # CMake does not split a list at an unmatched bracket
  string(REGEX MATCHALL "<link>[A-Za-z0-9_./-]+[#)]" links "${marked}")
  foreach(link IN LISTS links)
    string(REGEX REPLACE "^<link>|[#)]$" "" link ${link})
    cmake_path(APPEND folder ${link} OUTPUT_VARIABLE target)
    cmake_path(NORMAL_PATH target)
    if(target IN_LIST SLUICE_PAGES OR NOT EXISTS ${SLUICE_SOURCES}/${target})
      continue()
    elseif(target MATCHES "[.](png|svg|yml|json|service)$")
      copy_unchanged(${target} ${directory})
    else()
      string(REPLACE "." "[.]" pattern ${link})
      string(REGEX REPLACE "!?\\[([^][]*)\\]\\(${pattern}(#[^)]*)?\\)" "\\1 (`${target}` in the sources)" text "${text}")
    endif()
  endforeach()
  file(WRITE ${directory}/${page} "${text}")
endfunction()

function(copy_pages directory)
  foreach(file IN LISTS SLUICE_PAGES)
    if(file MATCHES "[.]md$")
      copy_page(${file} ${directory})
    else()
      copy_unchanged(${file} ${directory})
    endif()
  endforeach()
endfunction()
