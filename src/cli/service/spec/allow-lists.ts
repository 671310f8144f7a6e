/** Changes the lists of a service's clients and destinations. */
import type { Command } from "commander";
import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { ALLOW_LABELS, withLabelValues } from "../../../model/network/allow-list-labels.js";
import {
  ALLOW_FROM_LABEL,
  type AllowEntry,
  type AllowLabel,
  readAllowList,
  scopeText,
} from "../../../model/network/allow-lists.js";
import { idleNones, isAbout, transportPort } from "../../../model/network/list-ports.js";
import { netmaskMistake } from "../../../model/network/netmasks.js";
import { portKey } from "../../../model/ports/publish-label.js";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import type { FlagReader } from "../../flag-reader.js";

interface ListEdit {
  readonly label: AllowLabel;
  readonly flag: string;
  readonly added: readonly AllowEntry[];
  readonly removed: readonly AllowEntry[];
}

export function addAllowFlags(command: Command, of: "create" | "update"): void {
  const flags =
    of === "create"
      ? {
          "--allow-from":
            "Allow only these clients to connect to the published ports: 203.0.113.0/24,192.0.2.7:5432, or none",
          "--allow-to":
            "Allow connections outside of the tasks' networks only to these destinations: a list of entries such as api.example.com:443, *.example.org, 10.0.0.0/24, public:443 and host-gateway, or none",
        }
      : {
          "--allow-from-add":
            "Allow these clients to connect to the published ports; once a port has an entry, all other clients are blocked",
          "--allow-from-rm": "Remove clients from the allow list of the published ports",
          "--allow-to-add":
            "Allow tasks to connect to these external host names or addresses; once there is an entry, all other destinations are blocked",
          "--allow-to-rm": "Remove external destinations from the tasks' allow list",
        };
  for (const [flag, text] of Object.entries(flags)) command.option(`${flag} <list>`, `${text} (repeatable)`, repeated);
}

/** @returns the change, which needs the ports that the service will have @throws UsageError */
export function readAllowEdit(flags: FlagReader): (spec: ServiceSpec) => ServiceSpec {
  const edits = ALLOW_LABELS.map((label): ListEdit => {
    const flag = label.replace("tswarm.", "--");
    const given = (name: string) => flags.texts(name).flatMap((text) => entriesOf(label, text, name));
    const added = [flag, `${flag}-add`].flatMap((name) => {
      const mistake = netmaskMistake(flags.texts(name).join());
      if (mistake !== undefined) throw new UsageError(`${name}: ${mistake}`);
      return given(name);
    });
    return { label, flag, added, removed: given(`${flag}-rm`) };
  }).filter(({ added, removed }) => added.length + removed.length > 0);
  return (spec) => {
    const lists = Object.fromEntries(edits.map((edit) => [edit.label, editList(spec, edit)]));
    return { ...spec, annotations: withLabelValues(spec.annotations!, lists) };
  };
}

/** @returns undefined when no label is left @throws UsageError */
function editList(spec: ServiceSpec, edit: ListEdit): string | undefined {
  const { label, flag, added, removed } = edit;
  const text = spec.annotations?.labels[label];
  const current = text === undefined ? [] : entriesOf(label, text, `label ${label}`);
  const kept = new Map(current.map((entry) => [keyOf(entry), entry]));
  const missing = removed.find((entry) => !kept.has(keyOf(entry)));
  if (missing) {
    const similar = current.filter((entry) => hostKeyOf(entry) === hostKeyOf(missing)).map((entry) => entry.text);
    const hint = similar.length > 0 ? `; did you mean ${similar.join()}?` : "";
    throw new UsageError(`${flag}-rm: the label ${label} has no entry ${missing.text}${hint}`);
  }
  for (const entry of removed) kept.delete(keyOf(entry));
  // What is added takes the place of "none".
  const all = [...kept.values(), ...added];
  const replaced = label === ALLOW_FROM_LABEL ? idleNones(all) : all.filter(({ addresses }) => addresses === "none");
  for (const entry of added.length > 0 ? replaced : []) kept.delete(keyOf(entry));
  for (const entry of added) kept.set(keyOf(entry), entry);
  const entries = [...kept.values()];
  refuseOpening(spec, edit, current, entries);
  return entries.map((entry) => entry.text).join() || undefined;
}

/** Without its last entry a list could mean everybody or nobody, so the user has to say which. @throws UsageError */
function refuseOpening(
  { endpoint }: ServiceSpec,
  { label, flag }: ListEdit,
  before: readonly AllowEntry[],
  after: readonly AllowEntry[],
): void {
  const refusal = (what: string, none: string, all: string) =>
    new UsageError(`${flag}-rm: ${what}; to allow nothing, add ${flag}-add ${none}; to allow everything, use ${all}`);
  if (label !== ALLOW_FROM_LABEL) {
    if (after.length === 0) throw refusal("the allow list would be empty", "none", `--label-rm ${label}`);
    return;
  }
  const [had, has] = [{ entries: before }, { entries: after }];
  const opened = endpoint?.ports.find(
    (port) => isAbout(had, transportPort(port)) && !isAbout(has, transportPort(port)),
  );
  if (!opened) return;
  if (after.length === 0) throw refusal("the allow list would be empty", "none", `--label-rm ${label}`);
  const at = opened.publishedPort === 0 ? "" : `:${portKey(opened)}`;
  const what = `the allow list would be empty for port ${portKey(opened).replace(/^:/, "::")}, which would open that port to everybody`;
  throw refusal(what, `none${at}`, `${flag}-add 0.0.0.0/0${at},[::/0]${at}`);
}

/** @param source the flag or the label that an error names @throws UsageError */
function entriesOf(label: AllowLabel, text: string, source: string): readonly AllowEntry[] {
  const { entries, reason } = readAllowList(label, text);
  if (reason !== undefined) throw new UsageError(`${source}: ${reason}`);
  return entries;
}

/** Two spellings of an entry have the same key. */
function keyOf(entry: AllowEntry): string {
  return `${hostKeyOf(entry)} ${scopeText(entry.ports)}`;
}

/** Entries that differ only in their ports have the same key. */
function hostKeyOf({ addresses, name }: AllowEntry): string {
  const own = typeof addresses === "string" ? addresses : `${addresses.family} ${addresses.first} ${addresses.last}`;
  return name ?? own;
}
