/** Carries the `--link NAME:ALIAS` of a standalone container to its node, as an option of its attachment to a network. The module is pure. */

const LINKS_OPTION = "tswarm.links";

type Options = Readonly<Record<string, string>>;

/** @param links as Docker's clients send them: "db", "db:database" or "/db:/web/database" */
export function linksOption(links: readonly string[]): Options {
  return links.length > 0 ? { [LINKS_OPTION]: links.join(" ") } : {};
}

export function linksIn(options: Options | undefined): readonly string[] {
  return options?.[LINKS_OPTION]?.split(" ") ?? [];
}

export function readLink(link: string): { readonly name: string; readonly alias: string } {
  const [name = "", alias = name] = link.split(":").map((path) => path.slice(path.lastIndexOf("/") + 1));
  return { name, alias };
}
