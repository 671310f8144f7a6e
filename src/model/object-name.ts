/** The longest name of a service or network, which has to fit into a DNS label (RFC 1035). */
export const MAX_NAME_LENGTH = 63;
