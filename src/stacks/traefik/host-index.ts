/** Finds the routers of Traefik that may take requests for a host: its own, those with a pattern, and those for any host. */
import { getOrAdd } from "../../async/get-or-add.js";
import { fitsPattern } from "../../model/traefik/patterns.js";
import type { Contender } from "./contest.js";
import type { Draft } from "./drafts.js";
import type { KeptVariables } from "./kept-variables.js";

const ANY_HOST = /^\^?\(?\.[*+]\)?\$?$/;

export class HostIndex {
  readonly #byHost = new Map<string, Draft[]>();
  /** Those that are not for one host, by the end that all of their hosts have, such as ".example.com" or "". */
  readonly #byDomain = new Map<string, Draft[]>();
  readonly #variables: KeptVariables;

  constructor(drafts: readonly Draft[], variables: KeptVariables) {
    this.#variables = variables;
    for (const draft of drafts) {
      if (draft.host !== "") getOrAdd(this.#byHost, draft.host, () => []).push(draft);
      if (draft.host !== "" && !draft.host.startsWith("*")) continue;
      const domain = domainOf(draft);
      getOrAdd(this.#byDomain, this.#isUnknown(domain) ? "" : domain, () => []).push(draft);
    }
  }

  get hosts(): readonly string[] {
    return [...this.#byHost.keys()];
  }

  contenders(host: string): readonly Contender[] {
    const own = this.#byHost.get(host) ?? [];
    const domains = this.#isUnknown(host)
      ? [...this.#byDomain.keys()]
      : ["", ...[...host.matchAll(/\./g)].map(({ index }) => host.slice(index))];
    const others = domains.flatMap((domain) => this.#byDomain.get(domain) ?? []).filter((one) => one.host !== host);
    return [
      ...own.map((draft) => ({ draft, isForHost: true })),
      ...others.flatMap((draft) => {
        // A rule that cannot be read is probably about the service that has it.
        const fits = draft.isUnread
          ? own.some(({ owner }) => owner === draft.owner) && undefined
          : this.#fits(draft, host);
        return fits === false ? [] : { draft, isForHost: fits === true };
      }),
    ];
  }

  /** @returns undefined if it may take some of the host's requests */
  #fits({ host: wildcard, hostPattern }: Draft, host: string): boolean | undefined {
    if (hostPattern === undefined) return wildcard === "" || wildcard === host.replace(/^[^.]+/, "*");
    if (ANY_HOST.test(hostPattern)) return true;
    if (host.startsWith("*")) return undefined;
    const fits = fitsPattern(hostPattern, host);
    return fits === false && this.#isUnknown(host) !== this.#isUnknown(hostPattern) ? undefined : fits;
  }

  /** Returns whether a text has a variable without a value. */
  #isUnknown(text: string): boolean {
    return this.#variables.wordsIn(text).length > 0;
  }
}

function domainOf({ host, hostPattern }: Draft): string {
  if (hostPattern === undefined) return host.slice(1);
  if (hostPattern.replace(/\([^()]*\)/g, "").includes("|")) return "";
  return /(?:\\\.[a-z0-9-]+)+(?=\$$)/.exec(hostPattern)?.[0].replaceAll("\\", "") ?? "";
}
