/** Derives the events of nodes. The module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Membership as Membership } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { changedFacts, type Facts, nodeFacts } from "../../model/history/event-attributes.js";
import { Fields } from "../../model/history/field-changes.js";
import { nodeName } from "../../model/nodes/node-name.js";
import { RESTART_LABEL } from "../../model/nodes/restarts.js";
import { formatEnum } from "../../model/text/format.js";
import type { NewEvent } from "../../store/cause.js";
import type { StoreReader } from "../../store/tables.js";
import { changesText, clippedChanges } from "./wording.js";

export function nodeCreation(node: Node): NewEvent {
  return event(node, "create", ` joins as a ${nodeFacts(node).role}`);
}

export function nodeRemoval(node: Node): NewEvent {
  return event(node, "remove", " removed");
}

/** @returns undefined for a change that only the cluster itself needs to know */
export function nodeUpdate(before: Node, node: Node): NewEvent | undefined {
  const old = nodeFacts(before);
  const now = nodeFacts(node);
  // The leader records its own election, at once and also when no status is stored.
  const facts = changedFacts(now.leader === "true" ? { ...old, leader: "true" } : old, now);
  const changes = node.spec === before.spec ? [] : clippedChanges(fieldsOf(node).since(fieldsOf(before)));
  const phrases = [
    changes.length > 0 && `updated${changesText(changes)}`,
    "state.new" in facts && stateText(before, node, now),
    facts["brokenpath.new"] &&
      `has an overlay network problem: ${facts["brokenpath.new"]} (check the firewalls between these nodes)`,
    facts["brokenpath.new"] === "" && "no longer has an overlay network problem",
    facts["disks.new"] && `reports that ${facts["disks.new"]}`,
    facts["disks.new"] === "" && "reports that its disks have recovered",
    managerText(facts, now),
  ].filter((phrase) => phrase);
  if (phrases.length === 0) return undefined;
  const warning =
    facts["state.new"] === "down" ||
    facts["reachability.new"] === "unreachable" ||
    Boolean(facts["brokenpath.new"] || facts["disks.new"]);
  return { ...event(node, "update", ` ${phrases.join(", and ")}`, facts), changes, warning };
}

export function leaderElection(nodeId: string, term: number, read: StoreReader): NewEvent {
  const node = read.get("node", nodeId);
  const facts = { "leader.new": "true", "leader.old": node ? nodeFacts(node).leader! : "", term: String(term) };
  return event(node ?? nodeId, "update", ` was elected leader for term ${term}`, facts);
}

/** @param what the parts of the kernel's state that had changed, such as "3 packet-filter rules" */
export function driftRepair(nodeId: string, what: string, read: StoreReader): NewEvent {
  const node = read.get("node", nodeId) ?? nodeId;
  // The examples in parentheses are in the kernel's terms. They stay in the attribute, and in the node's own log.
  const counts = what
    .replace(/ \(.*?(?:\)(?=; )|$)/g, "")
    .replace(/links?, routes? or (?=setting)/g, "interface or route ")
    .replaceAll("; ", ", ");
  const text = ` restored network settings that were missing or changed (${counts})`;
  return { ...event(node, "repair", text, { reason: what }), warning: true };
}

function stateText(before: Node, { status }: Node, { state }: Facts): string {
  if (state === "ready") return before.description?.hostname ? "is ready again" : `is ready at ${status?.addr}`;
  return `is ${state === "unknown" ? "in an unknown state" : state}${status?.message ? `: ${status.message}` : ""}`;
}

function managerText(facts: Facts, { role }: Facts): string | undefined {
  // All managers lose their stored status while one of them is Docker's.
  if (facts["reachability.new"] === "") return role === "manager" ? undefined : "is no longer a manager";
  if (facts["reachability.old"] === "") return "is a manager now";
  const phrases = [
    facts["leader.old"] === "true" && "no longer leads",
    facts["reachability.new"] && `is ${facts["reachability.new"]} as a manager`,
  ];
  return phrases.filter((phrase) => phrase).join(", and ");
}

function fieldsOf(node: Node): Fields {
  const { availability, role } = nodeFacts(node);
  const fields = new Fields();
  fields.set("availability", availability);
  fields.set("role", role);
  fields.set("membership", formatEnum(Membership, node.spec?.membership));
  fields.set("name", node.spec?.annotations?.name);
  // A restart that takes long shows in the node's state.
  const { [RESTART_LABEL]: _, ...labels } = node.spec?.annotations?.labels ?? {};
  fields.setLabels("label", labels);
  return fields;
}

/** @param node its id when the store does not have it */
function event(node: Node | string, action: string, text: string, facts: Facts = {}): NewEvent {
  const [id, name] = typeof node === "string" ? [node, ""] : [node.id, nodeName(node)];
  return { type: "node", id, action, attributes: { name, ...facts }, message: `node ${name || id}${text}`, nodeId: id };
}
