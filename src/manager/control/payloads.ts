/** Payloads are secrets and configs as the calls of the API change them: data with a name, of which only the labels can change after the creation. */

import { createHash, timingSafeEqual } from "node:crypto";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type {
  CompareArchiveRequest,
  CompareArchiveResponse,
  CompareSecretRequest,
  CompareSecretResponse,
} from "../../api/generated/tswarm/v1/planner.js";
import { attempt } from "../../async/attempt.js";
import { labelsAt } from "../../model/labels/label-faults.js";
import { ArchiveError, fileFingerprints, unpackFiles } from "../../model/stacks/project-files-archive.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { invalidArgument, notFound } from "../../rpc/status-error.js";
import type { Cause } from "../../store/cause.js";
import { newObjectId } from "../../store/object-id.js";
import type { ObjectTypes, StoreReader } from "../../store/tables.js";
import { serviceName } from "../calls/names.js";
import { existing, givenSpec } from "../calls/refusals.js";
import { specDependencies } from "../task-rules/task-references.js";
import { atVersion, type ControlContext } from "./context.js";
import { type CommonFilters, fitsPayloadFilters, namedBySpec } from "./filter.js";
import type { ControlHooks } from "./hooks.js";
import { checkId } from "./validation/name.js";
import { checkLabels } from "./validation/service-labels.js";

type Spec<K extends "secret" | "config"> = NonNullable<ObjectTypes[K]["spec"]>;

export interface PayloadKind<K extends "secret" | "config"> {
  readonly kind: K;
  /**
   * Validates the specification of a new object.
   * @throws StatusError
   */
  readonly check: (spec: Spec<K>) => void;
  /** Validates a new object against the cluster, in the transaction that has created it. @throws StatusError */
  readonly checkCreated?: (read: StoreReader, name: string) => void;
  /** Validates an update that has data. @throws StatusError */
  readonly checkResent?: (read: StoreReader, name: string) => void;
  readonly make: (id: string, spec: Spec<K>) => ObjectTypes[K];
}

export class Payloads<K extends "secret" | "config"> {
  readonly #context: Pick<ControlContext, "store" | "random" | "features">;
  readonly #kind: PayloadKind<K>;

  constructor(context: Pick<ControlContext, "store" | "random" | "features">, kind: PayloadKind<K>) {
    this.#context = context;
    this.#kind = kind;
  }

  /**
   * Returns the secret or config with this id.
   * @throws StatusError (INVALID_ARGUMENT, NOT_FOUND)
   */
  get(id: string): ObjectTypes[K] {
    return this.#context.store.view((read) => this.#find(read, id));
  }

  list(filters: CommonFilters | undefined): readonly ObjectTypes[K][] {
    const all = this.#context.store.view((read) => read.all(this.#kind.kind));
    return all.filter((one) => fitsPayloadFilters(filters, namedBySpec(one)));
  }

  /**
   * Validates and stores a new secret or config.
   * @throws StatusError
   */
  async create(asked: Spec<K> | undefined, cause?: Cause): Promise<ObjectTypes[K]> {
    const { store, random } = this.#context;
    const { kind, check, checkCreated, make } = this.#kind;
    const spec = givenSpec(kind, asked);
    check(spec);
    const id = newObjectId(random);
    await store.update((tx) => {
      tx.create(kind, make(id, spec));
      checkCreated?.(tx, spec.annotations!.name);
    }, cause);
    return this.get(id);
  }

  /**
   * Replaces the labels of a secret or config.
   * @param asked must have the present name, and the present data or none
   * @throws StatusError
   */
  async updateLabels(
    id: string,
    version: Parameters<typeof atVersion>[1],
    asked: Spec<K> | undefined,
    cause?: Cause,
  ): Promise<ObjectTypes[K]> {
    const { kind } = this.#kind;
    const { annotations, data } = givenSpec(kind, asked);
    await this.#context.store.update((tx) => {
      const before = this.#find(tx, id);
      const spec = before.spec!;
      if (data.length > 0) this.#kind.checkResent?.(tx, spec.annotations!.name);
      const isOther = data.length > 0 && !isSameData(data, spec.data);
      if (isOther || annotations?.name !== spec.annotations?.name) {
        throw invalidArgument("only updates to Labels are allowed");
      }
      checkLabels(labelsAt(kind, annotations?.labels), labelsAt(kind, spec.annotations?.labels));
      const labelled = { ...spec.annotations!, labels: annotations?.labels ?? {} };
      tx.update(kind, { ...atVersion(before, version), spec: { ...spec, annotations: labelled } });
    }, cause);
    return this.get(id);
  }

  /**
   * Removes a secret or config.
   * @throws StatusError while a service uses it
   */
  async remove(id: string, cause?: Cause): Promise<void> {
    const { kind } = this.#kind;
    await this.#context.store.update((tx) => {
      const { spec } = this.#find(tx, id);
      refuseWhileUsed(kind, id, spec?.annotations?.name ?? "", tx, this.#context.features);
      tx.remove(kind, id);
    }, cause);
  }

  #find(read: StoreReader, id: string): ObjectTypes[K] {
    const { kind } = this.#kind;
    return existing(read, kind, checkId(kind, id));
  }
}

/** Implements `Planner.CompareSecret`. @throws StatusError (INVALID_ARGUMENT, NOT_FOUND) */
export function compareSecret({ secretId, data }: CompareSecretRequest, read: StoreReader): CompareSecretResponse {
  const spec = (read.get("secret", checkId("secret", secretId)) ?? read.get("config", secretId))?.spec;
  if (!spec) throw notFound(`secret ${secretId} not found`);
  return { equal: isSameData(data, spec.data) };
}

/** @throws StatusError */
export function compareArchive(request: CompareArchiveRequest, read: StoreReader): CompareArchiveResponse {
  const parts = request.secretIds.map((id) => {
    const spec = read.get("secret", checkId("secret", id))?.spec;
    if (!spec) throw notFound(`secret ${id} not found`);
    return spec.data;
  });
  const files = attempt(() => unpackFiles(parts), ArchiveError);
  if (!files) throw invalidArgument("the secrets are not the parts of one archive");
  const deployed = new Set(fileFingerprints(files));
  const given = new Set(request.fingerprints);
  return { hasAll: deployed.isSupersetOf(given), hasOthers: !deployed.isSubsetOf(given) };
}

/** Compares digests, so that the time does not depend on where the data differ, or on whether their lengths do. */
function isSameData(a: Buffer, b: Buffer): boolean {
  const digest = (data: Buffer) => createHash("sha256").update(data).digest();
  return timingSafeEqual(digest(a), digest(b));
}

/**
 * Refuses the removal of a secret or config that a service uses, in its tasks or through a feature.
 * @throws StatusError (INVALID_ARGUMENT) in SwarmKit's words
 */
export function refuseWhileUsed(
  kind: "secret" | "config",
  id: string,
  name: string,
  read: StoreReader,
  features: ControlHooks,
): void {
  const others = kind === "secret" ? features.all.flatMap((feature) => feature.secretUsers?.(read, name) ?? []) : [];
  const mounting = read
    .all("service")
    .filter((service) => uses(service, kind, id))
    .map(serviceName);
  const users = [...new Set([...mounting, ...others])];
  if (users.length === 0) return;
  const services = users.length > 1 ? "services" : "service";
  throw invalidArgument(`${kind} '${name}' is in use by the following ${services}: ${users.sort().join(", ")}`, {
    kind: "in-use",
  });
}

/** An update in progress may roll back by itself, so both of its specifications count. */
function uses(service: Service, kind: "secret" | "config", id: string): boolean {
  const specs = isUpdating(service) ? [service.spec, service.previousSpec] : [service.spec];
  return specs.some(
    (one) => one?.task && specDependencies(one.task).some((need) => need.kind === kind && need.id === id),
  );
}
