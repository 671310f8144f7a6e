/** The record and the stored variables from which a deployment is planned. No plan is carried out after they change. */
import type { DeploymentPlan } from "../../api/generated/tswarm/v1/deployments.js";
import type { StackRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import { versionOf } from "../../model/stacks/record-config.js";
import {
  planRecord,
  type RecordEdit,
  type RecordEdits,
  type VersionedRecord,
} from "../../model/stacks/stack-record.js";
import { type Connection, unlessStatus } from "../../operations/connection.js";
import { listVariables } from "../../operations/project-variables.js";
import { Status } from "../../operations/rpc-status.js";
import { findRecordConfig, readStackRecord, replaceStackRecord } from "../../operations/stack-record.js";
import { CommandError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { printNotes } from "../render/notes.js";

/** How often a command starts again while other clients change what it has read. */
const MAX_ATTEMPTS = 10;

class ChangedBasisError extends CommandError {
  /** @param fact what has changed, as a clause */
  constructor(readonly fact: string) {
    super(`this deployment has changed no service, because ${fact} meanwhile; run the command again`);
  }
}

export class PlanBasis {
  readonly #connection: Connection;
  readonly #stack: string;
  readonly #variablesVersion: number | undefined;
  #stored: VersionedRecord;

  private constructor(connection: Connection, stack: string, stored: VersionedRecord, variablesVersion?: number) {
    this.#connection = connection;
    this.#stack = stack;
    this.#stored = stored;
    this.#variablesVersion = variablesVersion;
  }

  /** @param variablesVersion that of the stored variables that the files were read with @throws ClientError */
  static async read(connection: Connection, stack: string, variablesVersion?: number): Promise<PlanBasis> {
    return new PlanBasis(connection, stack, await readStackRecord(connection, stack), variablesVersion);
  }

  get record(): StackRecord {
    return this.#stored.record;
  }

  get hasRecord(): boolean {
    return this.#stored.version > 0;
  }

  /** Makes the leader's comparison in advance, so that an outdated plan creates nothing. @throws ClientError */
  async check(): Promise<void> {
    const [config, hasOtherVariables] = await Promise.all([
      findRecordConfig(this.#connection, this.#stack),
      this.#hasOtherVariables(),
    ]);
    if (hasOtherVariables) throw new ChangedBasisError(`the stored variables of ${this.#stack} have changed`);
    if (versionOf(config) !== this.#stored.version) throw this.#changedRecord();
  }

  /** Changes the record ahead of a change on a node, which no transaction of the leader includes. @throws ClientError */
  async storeNow(edit: RecordEdit): Promise<void> {
    const record = edit(this.record);
    const version = await replaceStackRecord(this.#connection, this.#stack, { ...this.#stored, record });
    if (version === undefined) throw this.#changedRecord();
    this.#stored = { record, version };
  }

  /** Returns the fields of a plan that name this basis, and say what becomes of the record. */
  planWith(edits: readonly RecordEdits[]): Pick<DeploymentPlan, "record" | "variablesVersion"> {
    return { record: planRecord(this.#stored, edits), variablesVersion: this.#variablesVersion };
  }

  async #hasOtherVariables(): Promise<boolean> {
    if (this.#variablesVersion === undefined) return false;
    const lists = await unlessStatus(Status.PERMISSION_DENIED, listVariables(this.#connection, this.#stack));
    const version = lists?.length === 0 ? 0 : lists?.[0]?.version;
    return version !== undefined && version !== this.#variablesVersion;
  }

  #changedRecord(): ChangedBasisError {
    return new ChangedBasisError(`another command has changed the stack ${this.#stack}`);
  }
}

/** Starts a command's planning again whenever its {@link PlanBasis} turns out to have changed. @throws ClientError */
export async function withCurrentBasis<Result>(
  { terminal, flags }: Invocation,
  attempt: () => Promise<Result>,
): Promise<Result> {
  for (let attempts = 1; ; attempts++) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof ChangedBasisError) || attempts === MAX_ATTEMPTS) throw error;
      if (!flags.quiet) printNotes(terminal, [`${error.fact} meanwhile: planning again`]);
    }
  }
}
