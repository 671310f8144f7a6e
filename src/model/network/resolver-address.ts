/** The address of the node's resolver in every sandbox. A task that names it as its server asks as it does without any. */
export const RESOLVER_ADDRESS = "127.0.0.11";
