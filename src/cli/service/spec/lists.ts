/** Changes the lists in a command's environment that `service update` adds to and removes from, as docker does. */
import type { Command } from "commander";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import { type FlagReader, nonEmpty } from "../../flag-reader.js";
import { parseAddress, parseHost } from "../../values/address.js";

/** The lists in the form that a process has. */
export interface Lists {
  readonly groups: readonly string[];
  readonly hosts: readonly string[];
  readonly dnsNameservers: readonly string[];
  readonly dnsSearch: readonly string[];
  readonly dnsOptions: readonly string[];
}

export interface ListEdit {
  readonly flag: string;
  readonly add: readonly string[];
  readonly remove: readonly string[];
}

export type ListEdits = Readonly<Record<keyof Lists, ListEdit>>;

const DNS_LISTS = ["dnsNameservers", "dnsSearch", "dnsOptions"] as const;

/** Adds --group-add, --group-rm and the same pair for each other list to `update`. */
export function addListEditFlags(command: Command): void {
  for (const [flag, value, what] of [
    ["group", "group", "a supplementary user group"],
    ["host", "name:address", "a custom host-to-IP mapping"],
    ["dns", "address", "a custom DNS server"],
    ["dns-search", "domain", "a custom DNS search domain"],
    ["dns-option", "option", "a DNS option"],
  ] as const) {
    command
      .option(`--${flag}-add <${value}>`, `Add ${what} (repeatable)`, repeated)
      .option(`--${flag}-rm <${value}>`, `Remove ${what} (repeatable)`, repeated);
  }
}

/** Reads the changes of --group-add, --group-rm and so on. @throws UsageError */
export function readListEdits(flags: FlagReader): ListEdits {
  const edit = (flag: string, parse: (text: string, flag: string) => string): ListEdit => ({
    flag,
    add: flags.values(`${flag}-add`, parse),
    remove: flags.values(`${flag}-rm`, parse),
  });
  return {
    groups: edit("--group", nonEmpty),
    hosts: edit("--host", parseHost),
    dnsNameservers: edit("--dns", parseAddress),
    dnsSearch: edit("--dns-search", nonEmpty),
    dnsOptions: edit("--dns-option", nonEmpty),
  };
}

/** Applies the changes. @throws UsageError when an entry to remove does not exist */
export function editLists(current: Lists, edits: ListEdits | undefined): Lists {
  const list = (name: keyof Lists) => (edits ? editList(current[name], edits[name]) : current[name]);
  return {
    groups: list("groups"),
    hosts: list("hosts"),
    dnsNameservers: list("dnsNameservers"),
    dnsSearch: list("dnsSearch"),
    dnsOptions: list("dnsOptions"),
  };
}

export function asksForLists(edits: ListEdits | undefined): boolean {
  return edits !== undefined && Object.values(edits).some(isAsked);
}

export function asksForDns(edits: ListEdits | undefined): boolean {
  return edits !== undefined && DNS_LISTS.some((name) => isAsked(edits[name]));
}

export function isAsked({ add, remove }: ListEdit): boolean {
  return add.length + remove.length > 0;
}

function editList(current: readonly string[], { flag, add, remove }: ListEdit): readonly string[] {
  for (const text of remove) {
    if (!current.includes(text)) throw new UsageError(`${flag}-rm: the service has no ${text}`);
  }
  const kept = current.filter((text) => !remove.includes(text));
  return [...kept, ...add.filter((text) => !kept.includes(text))];
}
