/** Reads the values of a project's services, and records their changes, whichever client has made them. */
import type { Secret, Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { Deployment_State as State } from "../../../../api/generated/tswarm/v1/deployments.js";
import type { Author } from "../../../../api/generated/tswarm/v1/history.js";
import type { ProjectValue } from "../../../../api/generated/tswarm/v1/replaced_values.js";
import { authorText } from "../../../../model/history/author.js";
import { PRE_START_OF_LABEL } from "../../../../model/hooks/pre-start.js";
import { inVersionOrder, stackOf, VERSION_LABEL } from "../../../../model/labels/stack-labels.js";
import { hasComposeMeaning } from "../../../../model/stacks/compose-meaning.js";
import { routeSecrets } from "../../../../rollout/plan/payload-versions.js";
import { valuesOfService } from "../../../../rollout/plan/service-values.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { serviceName } from "../../../calls/names.js";
import { rollbackNote } from "../../../events/service-events.js";
import { activeDeployment } from "../deployments/records.js";
import { changeHistory, historyOf } from "./records.js";
import { type RunningValues, type ValueChange, withChange } from "./value-history.js";

export function runningValues(read: StoreReader, project: string): RunningValues {
  return new Map(servicesOf(read, project).map((service) => [serviceName(service), valuesOf(read, service)]));
}

export function recordValues(changes: readonly StoreEvent[], tx: Transaction, author: Author | undefined): void {
  const record = (project: string, change: ValueChange): void =>
    changeHistory(tx, project, (history) => withChange(history, change, { author: authorText(author), time: tx.now }));
  for (const change of changes) {
    if (change.kind === "service") {
      const { action, object, previous } = change;
      const project = projectOf(object);
      if (project === undefined || (action === "update" && previous?.spec === object.spec)) continue;
      if (!isFollowed(tx, project, object)) continue;
      const [before, after] = action === "remove" ? [object, undefined] : [previous, object];
      const reason = reasonOf(tx, project, Boolean(before && after && rollbackNote(before, after)), author);
      record(project, { before: valuesOf(tx, before), after: valuesOf(tx, after), reason });
    } else if (change.kind === "secret" && change.action === "create") {
      // A route takes a new version at once, without a change of its service.
      const { object: secret } = change;
      const project = stackOf(secret);
      if (project === undefined) continue;
      const user = servicesOf(tx, project).find(({ spec }) => routeSecrets(project, spec!).includes(nameOf(secret)));
      if (user && isFollowed(tx, project, user))
        record(project, { before: valuesOf(tx, user, secret.id), after: valuesOf(tx, user), reason: "update" });
    }
  }
}

function reasonOf(
  read: StoreReader,
  project: string,
  isRollback: boolean,
  author: Author | undefined,
): ValueChange["reason"] {
  const deployment = activeDeployment(read, project);
  if (deployment?.state === State.ROLLING_BACK || (isRollback && !author)) return "undo";
  return isRollback || deployment?.restores ? "rollback" : "update";
}

/** @returns undefined for a service that is of no stack */
function projectOf(service: Service): string | undefined {
  const labels = service.spec?.annotations?.labels;
  return labels?.[PRE_START_OF_LABEL] === undefined ? stackOf(service) : undefined;
}

/** A stack that only other clients deploy has no history, since nobody would ask for it. */
function isFollowed(read: StoreReader, project: string, service: Service): boolean {
  return hasComposeMeaning(service.spec?.annotations?.labels) || historyOf(read, project).announcements > 0;
}

function servicesOf(read: StoreReader, project: string): readonly Service[] {
  return read.all("service").filter((service) => projectOf(service) === project);
}

function nameOf({ spec }: Secret): string {
  return spec?.annotations?.labels[VERSION_LABEL] ?? spec?.annotations?.name ?? "";
}

/** @param ignoredId a secret that is taken not to exist yet */
function valuesOf(read: StoreReader, service: Service | undefined, ignoredId?: string): readonly ProjectValue[] {
  if (!service?.spec) return [];
  return valuesOfService(service.spec, (name, id) => {
    const found =
      id === undefined ? read.all("secret").filter((one) => nameOf(one) === name) : [read.get("secret", id)];
    const own = found.flatMap((one) => (one && one.id !== ignoredId && stackOf(one) === stackOf(service) ? one : []));
    const secret = inVersionOrder(own).at(-1);
    return secret && { name: nameOf(secret), data: secret.spec!.data };
  });
}
