/**
 * Finds the settings of a service that Docker's managers would store as any label, and then ignore. Clients have them
 * checked before they write anything. The module is pure.
 */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { usesBackupLabels } from "../../model/backups/labels.js";
import { BUDGET_LABEL, GROUP_LABEL, groupOf, statedBudget } from "../../model/budgets/budget-labels.js";
import { chosenSocket, READ_ONLY_SOCKET_LABEL } from "../../model/docker/docker-socket.js";
import { PRE_START_LABEL, preStartLabel } from "../../model/hooks/pre-start.js";
import { allowLabelOf, hasNameOrGateway, NAMES_SETTING } from "../../model/network/allow-list-labels.js";
import { ALLOW_FROM_LABEL, ALLOW_TO_LABEL } from "../../model/network/allow-lists.js";
import { askedEgress, CONTAINER_EGRESS_LABEL } from "../../model/network/ipv6-egress.js";
import { ALGORITHM_LABEL, algorithmOf } from "../../model/network/load-balancing.js";
import { hasNativeIpv6, NATIVE_IPV6_LABEL } from "../../model/ports/native-ipv6.js";
import { PUBLISH_LABEL } from "../../model/ports/publish-label.js";
import { PIN_LABEL } from "../../model/volumes/volume-directories.js";
import { AT_MOST_ONE_LABEL, atMostOneSetting } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";

/** Each has the subject of a sentence, and reads a value that is truthy where the service has the setting. */
const SETTINGS: readonly (readonly [what: string, read: (spec: ServiceSpec | undefined) => unknown])[] = [
  ["publishing a port on one address", (spec) => spec?.annotations?.labels[PUBLISH_LABEL]],
  [NAMES_SETTING, (spec) => hasNameOrGateway(spec?.annotations)],
  [`the label ${ALLOW_FROM_LABEL} or ${ALLOW_TO_LABEL}`, (spec) => allowLabelOf(spec?.annotations)],
  [`the label ${NATIVE_IPV6_LABEL}=native`, hasNativeIpv6],
  ["the use of tswarm.backup.* labels", usesBackupLabels],
  [`the label ${AT_MOST_ONE_LABEL}=true`, atMostOneSetting],
  [`the label ${CONTAINER_EGRESS_LABEL}=true`, (spec) => askedEgress(spec?.task)],
  [`the label ${BUDGET_LABEL}`, statedBudget],
  [`the label ${GROUP_LABEL}`, groupOf],
  [`the label ${PIN_LABEL}`, (spec) => spec?.annotations?.labels[PIN_LABEL]],
  [`the label ${PRE_START_LABEL}`, preStartLabel],
  [
    `the label ${READ_ONLY_SOCKET_LABEL}`,
    (spec) => chosenSocket(containerOf(spec?.task)?.labels ?? {}) === "read-only",
  ],
  [`the label ${ALGORITHM_LABEL}`, (spec) => algorithmOf(spec) !== "round-robin" && algorithmOf(spec)],
];

/** Names the first such setting that a change adds or alters. @param before undefined for a new service */
export function newGuardedSetting(spec: ServiceSpec, before: ServiceSpec | undefined): string | undefined {
  return SETTINGS.find(([, read]) => read(spec) && read(spec) !== read(before))?.[0];
}
