/** Checks a service's specification against the volumes that the nodes have. Only what differs from the stored service can be refused. */

import { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { labelsOfService } from "../../model/labels/label-faults.js";
import { AT_MOST_ONE_LABEL, atMostOneSetting, namesVolumes, VOLUME_LABELS } from "../../model/volume-use.js";
import { failedPrecondition, notFound } from "../../rpc/status-error.js";
import type { Store } from "../../store/store.js";
import { backupWarnings, checkBackupLabels } from "../backups/label-checks.js";
import { checkLabels } from "../control/validation/service-labels.js";
import { checkManagers } from "../manager-support.js";
import { changedDefinitions, definitionProblem } from "./definition-check.js";
import { serviceWarnings } from "./service-warnings.js";
import type { Surveyor } from "./survey.js";
import { slotsOf } from "./users.js";

/** The id of a service that does not exist yet. It has a space in it, which no object's id has. */
const PLANNED_ID = "planned service";

export class ServiceChecks {
  readonly #store: Store;
  readonly #surveyor: Pick<Surveyor, "survey">;
  readonly #selfId: string;

  /** @param selfId the id of this manager's node */
  constructor(store: Store, surveyor: Pick<Surveyor, "survey">, selfId: string) {
    this.#store = store;
    this.#surveyor = surveyor;
    this.#selfId = selfId;
  }

  /**
   * Refuses what would not take effect.
   * @param serviceId empty for a new service
   * @returns undefined when no node has to be asked, as for most services
   * @throws StatusError
   */
  refuse(serviceId: string, spec: ServiceSpec): Promise<void> | undefined {
    const store = this.#store;
    const stored = store.view((read) => read.get("service", serviceId));
    store.view((read) => checkBackupLabels(read, serviceId, spec, this.#selfId));
    if (atMostOneSetting(spec) === true && atMostOneSetting(stored?.spec) !== true) {
      store.view((read) => checkManagers(read, this.#selfId, "volume-pins", `the label ${AT_MOST_ONE_LABEL}=true`));
    }
    if (!namesVolumes(spec.task)) return undefined;
    const changed = store.view((read) => changedDefinitions(proposed(stored, spec), stored, read));
    if (changed.length === 0) return undefined;
    return this.#surveyor.survey([...new Set(changed.map(({ use }) => use.name))]).then((survey) => {
      for (const one of changed) {
        const problem = store.view((read) => definitionProblem(one, serviceId, survey(one.use.name), read));
        if (problem !== undefined) throw failedPrecondition(problem);
      }
    });
  }

  /** Refuses the same, and lists what the user should know beforehand. @throws StatusError */
  async warnings(serviceId: string, spec: ServiceSpec): Promise<readonly string[]> {
    const store = this.#store;
    const stored = store.view((read) => read.get("service", serviceId));
    if (serviceId !== "" && !stored) throw notFound(`service ${serviceId} not found`);
    checkLabels(labelsOfService(spec), labelsOfService(stored?.spec), VOLUME_LABELS);
    await this.refuse(serviceId, spec);
    const service = proposed(stored, spec);
    const names = store.view((read) => slotsOf(service, read)).flatMap(({ uses }) => uses.map(({ name }) => name));
    const survey = await this.#surveyor.survey([...new Set(names)], !stored);
    return store.view((read) => [
      ...serviceWarnings({ service, stored, survey, nowMs: store.clock.now() }, read),
      ...backupWarnings(read, service, survey),
    ]);
  }
}

function proposed(stored: Service | undefined, spec: ServiceSpec): Service {
  return { ...(stored ?? Service.fromPartial({ id: PLANNED_ID })), spec, specVersion: undefined };
}
