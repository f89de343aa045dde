# Copies the operator's pages into a package. They keep their folders, so the links between them work.
cmake_policy(VERSION 3.25)

# The pages of the top folder, except those about building and changing the sources.
file(REAL_PATH ${CMAKE_CURRENT_LIST_DIR}/../.. SLUICE_SOURCES)
file(GLOB SLUICE_PAGES RELATIVE ${SLUICE_SOURCES} ${SLUICE_SOURCES}/*.md)
list(REMOVE_ITEM SLUICE_PAGES README.md CONTRIBUTING.md)
list(APPEND SLUICE_PAGES
  tools/REFERENCE.md tools/backup/REFERENCE.md tools/TROUBLESHOOTING.md tools/listeners/etcd/REFERENCE.md tools/postgres/REFERENCE.md
  tools/README.md tools/OPERATING.md tools/EVENTS.md tools/IDENTITY.md tools/PLACEMENT.md tools/backup/README.md tools/backup/AGE_LIMITS.md
  tools/backup/SECURE.md tools/bench/README.md tools/consumers/README.md tools/listeners/etcd/README.md tools/listeners/redis/README.md
  tools/listeners/redis/MOVING.md tools/listeners/redis/REFERENCE.md tools/listeners/redis/REPAIR.md tools/listeners/redis/SENTINEL.md tools/listeners/redis/STREAM.md
  tools/listeners/kafka/REFERENCE.md tools/listeners/kafka/GROUPS.md tools/listeners/kafka/PRODUCERS.md
  tools/listeners/kafka/PLACEMENT.md
  tools/listeners/kafka/TOPIC_OPTIONS.md tools/listeners/kafka/TOOLS.md tools/listeners/kafka/MIGRATION.md
  tools/listeners/kafka/README.md tools/monitor/README.md tools/package/README.md tools/postgres/README.md tools/tune/README.md
  tools/listeners/kafka/ACCESS.md tools/listeners/kafka/COMPACTION.md tools/listeners/kafka/TRANSACTIONS.md
  tools/listeners/etcd/ACCESS.md tools/listeners/etcd/KUBERNETES.md
  tools/listeners/etcd/GATEWAY.md tools/listeners/etcd/SNAPSHOT_FILES.md
  perf/README.md wire/README.md)
# Other files that these pages show or link to.
set(SLUICE_PAGE_FILES
  tools/monitor/page.png tools/monitor/alerts.yml tools/monitor/dashboard.json tools/package/sluice.service)

# Sets `result` to the text of `page`. A link to a file that is not packaged becomes its path in the sources.
function(packaged_text page result)
  file(READ ${SLUICE_SOURCES}/${page} text)
  cmake_path(GET page PARENT_PATH folder)
  string(REPLACE "](" "<link>" marked "${text}")  # CMake does not split a list at an unmatched bracket
  string(REGEX MATCHALL "<link>[A-Za-z0-9_./-]+[#)]" links "${marked}")
  foreach(link IN LISTS links)
    string(REGEX REPLACE "^<link>|[#)]$" "" link ${link})
    cmake_path(APPEND folder ${link} OUTPUT_VARIABLE target)
    cmake_path(NORMAL_PATH target)
    if(EXISTS ${SLUICE_SOURCES}/${target} AND NOT target IN_LIST SLUICE_PAGES AND NOT target IN_LIST SLUICE_PAGE_FILES)
      string(REPLACE "." "[.]" pattern ${link})
      string(REGEX REPLACE "!?\\[([^][]*)\\]\\(${pattern}(#[^)]*)?\\)" "\\1 (`${target}` in the sources)" text "${text}")
    endif()
  endforeach()
  set(${result} "${text}" PARENT_SCOPE)
endfunction()

function(copy_pages directory)
  foreach(page ${SLUICE_PAGES})
    packaged_text(${page} text)
    file(WRITE ${directory}/${page} "${text}")
  endforeach()
  foreach(file ${SLUICE_PAGE_FILES})
    cmake_path(GET file PARENT_PATH folder)
    file(COPY ${SLUICE_SOURCES}/${file} DESTINATION ${directory}/${folder})
  endforeach()
endfunction()
