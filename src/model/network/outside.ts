/**
 * Addresses that stand for the internet, those of a.root-servers.net. Only their routes are looked up; nothing is sent.
 */
export const OUTSIDE = { ip: "198.41.0.4", ip6: "2001:503:ba3e::2:30" } as const;
