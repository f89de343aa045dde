# Copies the operator's pages into a package. They keep their folders, so the links between them work.
cmake_policy(VERSION 3.25)

# The pages of the top folder, except those about building and changing the sources.
file(REAL_PATH ${CMAKE_CURRENT_LIST_DIR}/../.. SLUICE_SOURCES)
file(GLOB SLUICE_PAGES RELATIVE ${SLUICE_SOURCES} ${SLUICE_SOURCES}/*.md)
list(REMOVE_ITEM SLUICE_PAGES README.md CONTRIBUTING.md)
list(APPEND SLUICE_PAGES
  docs/reference/limits.md docs/reference/backup.md docs/operating/troubleshoot.md docs/etcd/reference.md docs/postgres/reference.md
  tools/README.md docs/operating/deploy.md docs/reference/events.md docs/operating/identity.md docs/operating/scale.md docs/operating/backup.md docs/reference/age-limits.md
  docs/operating/backup-secure.md docs/performance/bench.md docs/operating/consumers.md docs/etcd/start.md docs/redis/start.md
  docs/redis/migrate.md docs/redis/reference.md docs/redis/repair.md docs/redis/sentinel.md tools/listeners/redis/STREAM.md
  docs/kafka/reference.md docs/kafka/groups.md docs/kafka/producers.md
  docs/kafka/placement.md
  docs/kafka/topic-options.md docs/kafka/tools.md docs/kafka/migrate.md
  docs/kafka/start.md docs/operating/monitor.md docs/start/install.md docs/postgres/start.md docs/performance/tune.md
  docs/kafka/access.md docs/kafka/compaction.md docs/kafka/transactions.md
  docs/etcd/access.md docs/etcd/kubernetes.md
  docs/etcd/gateway.md docs/etcd/snapshot-files.md
  docs/operating/secure.md docs/start/tutorial.md docs/start/concepts.md docs/start/guarantees.md docs/start/raft.md
  docs/performance/figures.md wire/README.md)
# Other files that these pages show or link to.
set(SLUICE_PAGE_FILES
  docs/operating/status-page.png tools/monitor/alerts.yml tools/monitor/dashboard.json tools/package/sluice.service)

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
