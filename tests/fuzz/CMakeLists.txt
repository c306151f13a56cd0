# libFuzzer targets (VORTEX_FUZZ=ON, clang). The ctest test fuzz.NAME, labelled `fuzz`, tries the seeds, which were found or written, and a
# bounded number of inputs that begin with them. What is new is found from an empty corpus, and takes some 500,000 inputs: `scripts/fuzz`.
if(NOT VORTEX_FUZZ)
  return()
endif()
set(VORTEX_FUZZ_RUNS 50000 CACHE STRING "Inputs per fuzz target when run as a test")

# vortex_fuzz(NAME LIBRARIES…): the target fuzz_NAME of fuzz_NAME.c. Seeds, if any, are the files of seeds/NAME; words that inputs are made of
# are in NAME.dict, or in json.dict.
function(vortex_fuzz name)
  add_executable(fuzz_${name} fuzz_${name}.c)
  target_link_libraries(fuzz_${name} PRIVATE ${ARGN})
  target_compile_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  set(seeds)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/seeds/${name})
    set(seeds ${CMAKE_CURRENT_SOURCE_DIR}/seeds/${name})
  endif()
  set(words ${CMAKE_CURRENT_SOURCE_DIR}/${name}.dict)
  if(NOT EXISTS ${words})
    set(words ${CMAKE_CURRENT_SOURCE_DIR}/json.dict)
  endif()
  # libFuzzer writes what it finds into the first folder, so that one must not be in the source tree.
  set(found ${CMAKE_CURRENT_BINARY_DIR}/corpus/${name})
  file(MAKE_DIRECTORY ${found})
  add_test(NAME fuzz.${name}
    COMMAND fuzz_${name} -runs=${VORTEX_FUZZ_RUNS} -seed=1 -max_len=4096 -dict=${words}
      -artifact_prefix=${CMAKE_CURRENT_BINARY_DIR}/fuzz_${name}- ${found} ${seeds})
  set_tests_properties(fuzz.${name} PROPERTIES LABELS fuzz TIMEOUT 300)
endfunction()

vortex_fuzz(scan vortex_json)
vortex_fuzz(envelope vortex_json)
vortex_fuzz(number vortex_json)
vortex_fuzz(decode vortex_script)
vortex_fuzz(image vortex_script)
vortex_fuzz(edn vortex_lab)
vortex_fuzz(frame vortex_cluster)
vortex_fuzz(raft_wire vortex_replica)
vortex_fuzz(wal_recover vortex_wal)
vortex_fuzz(raft_step vortex_raft)
target_sources(fuzz_raft_step PRIVATE raft_cluster.c raft_cluster_world.c)
math(EXPR VORTEX_FUZZ_RUNS "${VORTEX_FUZZ_RUNS} / 10") # each input goes through a file
vortex_fuzz(config_file vortex_lab vortex_host)
foreach(name command_line config_file option read_file) # not all of vortex_app, which has a main()
  target_sources(fuzz_config_file PRIVATE ${PROJECT_SOURCE_DIR}/src/app/${name}.c)
endforeach()
target_compile_definitions(fuzz_config_file PRIVATE VORTEX_VERSION="${PROJECT_VERSION}")
