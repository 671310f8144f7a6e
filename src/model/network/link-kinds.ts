/** Tells the kinds of a host's interfaces by their names. The module is pure. */

/** The bridges of containers and virtual machines lead to no other host. */
export const LOCAL_DEVICE = /^(docker|br-[0-9a-f]{12}$|tswarm|tsw-|virbr|lx[cd]br|incusbr|cni|podman|veth)/;
export const VPN_DEVICE = /^(tailscale|wg|tun|tap|zt|nebula|wt)/;
