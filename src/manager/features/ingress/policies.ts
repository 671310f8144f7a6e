/** Creates, changes and removes policies. The module is pure. */
import type { PolicyStatus, SetPolicyRequest } from "../../../api/generated/tswarm/v1/ingress.js";
import { HTTP_NAME } from "../../../model/ingress/http-labels.js";
import { policiesOf, usesPolicy } from "../../../model/ingress/http-routes.js";
import {
  allowNoneRefusal,
  canonicalKey,
  HEADER_PREFIX,
  isSettingKey,
  NONE,
  REQUEST_HEADER_PREFIX,
  SETTING_KEYS,
  settingProblem,
} from "../../../model/ingress/http-settings.js";
import { quoted } from "../../../model/labels/label-faults.js";
import { netmaskMistake } from "../../../model/network/netmasks.js";
import { isNear } from "../../../model/text/is-near.js";
import { failedPrecondition, invalidArgument, notFound } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";
import { serviceName } from "../../calls/names.js";
import { checkManagers } from "../../docker-guards/docker-managers.js";
import { addExtension, type RecordWriter } from "../../resource-records.js";
import { withoutNewBypass } from "./open-ways.js";
import { POLICIES } from "./policy-records.js";
import { routedServices } from "./route-claims.js";
import { resolveRoutes, settingsProblem } from "./route-rules.js";

const MAX_POLICIES = 200;
const MAX_POLICY_BYTES = 16 * 1024;
const KEYS = [...Object.keys(SETTING_KEYS), `${HEADER_PREFIX}NAME`, `${REQUEST_HEADER_PREFIX}NAME`];

/** Changes the keys that the request names, and keeps the others. @param selfId this manager's node @throws StatusError */
export function setPolicy(
  tx: RecordWriter,
  { name, settings: given, removed }: SetPolicyRequest,
  selfId: string,
): void {
  if (!HTTP_NAME.test(name) || name === NONE) {
    throw invalidArgument(
      `${quoted(name)} is not a valid policy name; use up to 64 letters, digits, - and _, but not "${NONE}"`,
    );
  }
  checkManagers(tx, selfId, "a policy");
  const refuse = (problem: string) => invalidArgument(`policy ${name}: ${problem}`);
  const before = POLICIES.get(tx, name);
  if (!before && POLICIES.all(tx).length >= MAX_POLICIES)
    throw refuse(`a cluster has at most ${MAX_POLICIES} policies; remove another policy first`);
  const settings = new Map(Object.entries(before?.settings ?? {}));
  for (const key of removed)
    if (!settings.delete(canonicalKey(key))) throw refuse(`there is no key ${quoted(key)} to remove`);
  for (const [key, text] of Object.entries(given)) {
    const meant = KEYS.find((one) => isNear(key, one));
    if (!isSettingKey(key))
      throw refuse(`unknown key ${quoted(key)}; ${meant ? `did you mean ${meant}?` : `use ${KEYS.join(", ")}`}`);
    const isNewList = (key === "allow" || key === "listen") && text !== before?.settings[key];
    if (isNewList && key === "allow" && text === NONE) throw refuse(allowNoneRefusal(key));
    const problem = (isNewList && netmaskMistake(text)) || settingProblem(key, text);
    if (problem) throw refuse(`${key.slice(0, 80)}: ${problem}`);
    settings.set(canonicalKey(key), text);
  }
  const policy = { name, settings: Object.fromEntries([...settings].sort()) };
  const problem = settingsProblem(tx, policy.settings);
  if (problem) throw refuse(problem);
  keepingRoutesOpen(tx, name, () => {
    addExtension(tx, POLICIES.kind);
    if (!POLICIES.put(tx, policy, MAX_POLICY_BYTES))
      throw refuse(`its settings take more than ${MAX_POLICY_BYTES / 1024} KiB; shorten the settings`);
  });
}

/** @throws StatusError */
export function removePolicy(tx: RecordWriter, name: string): void {
  if (!POLICIES.get(tx, name))
    throw notFound(`policy ${quoted(name)} not found; to list the policies, run "tsctl ingress policy ls"`);
  const users = routedServices(tx).filter(({ routing }) => routing.routes.flatMap(policiesOf).includes(name));
  if (users.length > 0) {
    const names = users.slice(0, 5).map(({ service }) => serviceName(service));
    throw failedPrecondition(
      `policy ${name} is in use; ` +
        `remove the policy from the labels of ${users.length === 1 ? "service" : "services"} ${names.join(", ")}${users.length > 5 ? " and others" : ""} first`,
    );
  }
  keepingRoutesOpen(tx, name, () => POLICIES.remove(tx, name));
}

export function policyStatuses(read: StoreReader): readonly PolicyStatus[] {
  const policies = POLICIES.all(read).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const services = policies.length > 0 ? routedServices(read) : [];
  return policies.map((policy) => {
    const users = services.filter(({ routing }) => usesPolicy(routing, policy.name));
    return { policy, serviceCount: users.length };
  });
}

/** Makes a change, and refuses it if it closes a route, or if a published port would bypass it. One mistake in a policy would otherwise take many sites down. */
function keepingRoutesOpen(tx: RecordWriter, name: string, change: () => void): void {
  const closed = () =>
    routedServices(tx).flatMap(({ service, routing }) =>
      resolveRoutes(tx, service, routing).map(({ rules }) => ({ service, cause: rules?.closedBecause })),
    );
  const before = closed();
  withoutNewBypass(tx, name, () => {
    change();
    const newly = closed().find(({ cause }, at) => cause && !before[at]!.cause);
    if (newly)
      throw failedPrecondition(
        `cannot change policy ${name}, because the HTTPS proxy would stop serving a route of service ${serviceName(newly.service)}; ${newly.cause}`,
      );
  });
}
