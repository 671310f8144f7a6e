/** The port of Docker Swarm's gossip, TCP and UDP. */
export const GOSSIP_PORT = 7946;

/** What a cluster loses while that port is closed. */
export const WITHOUT_GOSSIP =
  "while no manager is reachable, other nodes do not learn that a task has failed, and in a cluster of more than about ten nodes a dead node is noticed later";
