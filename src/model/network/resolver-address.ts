/** The address of the node's resolver in every sandbox. Naming it as a task's server changes nothing. */
export const RESOLVER_ADDRESS = "127.0.0.11";
