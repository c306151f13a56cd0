# Campaigns (label `campaign`): scripts in broken/ must be found invalid; those in correct/, and the examples that name a campaign in their
# headers, must stay valid. campaign.hashes: a seed gives the same trace in every process.
find_program(VORTEX_SYSTEM_LUA NAMES lua5.4 lua REQUIRED)

# Valid ones run with a quarter of the seeds in their headers: scripts/campaign is for long ones. In a sanitized build everything takes
# longer, and how seldom a fault shows is the release build's business: there they run with 5 %, and the broken ones not at all. What
# leads to a bad verdict is sanitized in check.*, e2e.verdicts, e2e.check_command and e2e.shrink.
set(fewer 0.25)
if(VORTEX_SANITIZE)
  set(fewer 0.05)
endif()

function(add_campaign kind factor)
  foreach(script ${ARGN})
    get_filename_component(name ${script} NAME_WE)
    add_test(NAME campaign.${kind}.${name} COMMAND ${VORTEX_SYSTEM_LUA} ${CMAKE_CURRENT_SOURCE_DIR}/run.lua $<TARGET_FILE:vortex-lua>
                                                   --seeds-factor ${factor} ${script})
    set_tests_properties(campaign.${kind}.${name} PROPERTIES LABELS campaign TIMEOUT 900)
  endforeach()
endfunction()

file(GLOB broken CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/broken/*.lua)
file(GLOB correct CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/correct/*.lua)
file(GLOB all_examples CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/examples/*.lua)
set(examples)
foreach(script ${all_examples})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${script})
  file(STRINGS ${script} campaign REGEX "^--   vortex-lua test ")
  if(campaign)
    list(APPEND examples ${script})
  endif()
endforeach()

add_campaign(correct ${fewer} ${correct})
add_campaign(examples ${fewer} ${examples})

if(NOT VORTEX_SANITIZE)
  add_campaign(broken 1 ${broken})

  # The failures of broken services are made small: the median of the operations that are left.
  add_test(NAME campaign.shrink COMMAND ${VORTEX_SYSTEM_LUA} ${CMAKE_CURRENT_SOURCE_DIR}/shrink.lua $<TARGET_FILE:vortex-lua> --most 9 ${broken}
           WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}) # headers name workloads' files from there
  set_tests_properties(campaign.shrink PROPERTIES LABELS campaign TIMEOUT 1800)
endif()

add_test(NAME campaign.hashes COMMAND ${VORTEX_SYSTEM_LUA} ${CMAKE_CURRENT_SOURCE_DIR}/hashes.lua $<TARGET_FILE:vortex-lua> ${examples}
                                      ${correct})
set_tests_properties(campaign.hashes PROPERTIES LABELS campaign TIMEOUT 600)

add_subdirectory(examples)
add_subdirectory(mutants)
add_subdirectory(chaos)
