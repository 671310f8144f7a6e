/** Hides the macvlan and ipvlan links that a container engine has put into a sandbox, so that no repair touches them. The module is pure. */
import type { ActualNamespace } from "./actual-state.js";

export const LAN_TYPES: readonly string[] = ["macvlan", "ipvlan"];

export function withoutLanLinks(found: ActualNamespace): ActualNamespace {
  const links = new Map([...found.links].filter(([, { type }]) => !LAN_TYPES.includes(type)));
  // Links are read first, so a route may belong to one that the engine has added since.
  const isSeen = ({ link }: { readonly link: string }) => link === "" || links.has(link);
  return { ...found, links, addresses: found.addresses.filter(isSeen), routes: found.routes.filter(isSeen) };
}
