/** The largest number of nodes for which client addresses are preserved. It bounds the rules and routes in each task's sandbox, which grow with every node. */
export const RETURN_NODES_MAX = 512;
