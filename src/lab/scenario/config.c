/* Default configuration of a run. Separate from the random choices of a campaign (lab/campaign/swarm.h), because scenario files start from
 * the same defaults. */
#include "lab/scenario/config.h"

void lab_config_default(struct lab_config *c)
{
  *c = (struct lab_config){
      .rpc_timeout_ns = SIM_S,
      .late_reply_ns = 4500 * SIM_MS,
      .nodes = 5,
      .first_name = 1,
      .latency = {.dist = SIM_CONSTANT},
      .service_min_ns = 100 * SIM_US,
      .service_max_ns = 2 * SIM_MS,
      .lww_merge_ns = LAB_LWW_NEVER,
      .workload = "lin-kv",
      .rate = 5,
      .time_limit_ns = 60 * SIM_S,
      .topology = "grid",
      .availability = "none",
      .consistency_models = "strict-serializable",
      .max_txn_length = 4,
      .max_writes_per_key = 16,
      .nemesis_interval_ns = 10 * SIM_S,
  };
}

const char *lab_distribution_name(enum sim_dist dist)
{
  switch (dist) {
  case SIM_CONSTANT:
    return "constant";
  case SIM_UNIFORM:
    return "uniform";
  case SIM_EXPONENTIAL:
    return "exponential";
  default:
    return "heavy";
  }
}
