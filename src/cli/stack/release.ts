/** Records a deployment or a rollback as a release of its stack. */
import { execFile } from "node:child_process";
import { dirname } from "node:path";
import type { Command } from "commander";
import {
  type BeginReleaseRequest,
  ReleaseOrigin,
  ReleasesService,
  Release_State as State,
} from "../../api/generated/tswarm/v1/releases.js";
import { type Connection, hasStatus } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { lacksReleases, NO_RELEASES } from "../../client/history/releases.js";
import { Status } from "../../client/rpc/status.js";
import { MAX_RELEASE_MESSAGE } from "../../model/releases.js";
import { nameOf } from "../../stacks/deploy/live-stack.js";
import type { Plan } from "../../stacks/deploy/plan.js";
import { UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import type { StackDisplay } from "./display.js";

const GIT_TIMEOUT_MS = 5000;

type Source = Pick<ReleaseOrigin, "message" | "commit" | "isModified">;
type Outcome = "succeeded" | "failed" | "interrupted";

/** Records how a release has ended. What has happened to the services stays true when this fails, so it only warns then. */
export type FinishRelease = (outcome: Outcome) => Promise<void>;

export function addMessageFlag(command: Command): void {
  command.option("-m, --message <text>", 'Describe the release, for "tsctl stack history"');
}

/** @throws UsageError */
export function readMessage(flags: FlagReader): string {
  const message = flags.value("--message", nonEmpty) ?? "";
  if (message.length <= MAX_RELEASE_MESSAGE) return message;
  throw new UsageError(`--message: at most ${MAX_RELEASE_MESSAGE} characters are allowed`);
}

/** Reads the message, and the state of the repository that has the first Compose file. @throws UsageError */
export async function readSource({ flags: values, terminal }: Invocation): Promise<Source> {
  const flags = new FlagReader(values);
  const message = readMessage(flags);
  const [file = ""] = flags.values("--compose-file", nonEmpty).flatMap((text) => text.split(","));
  const args = ["-C", dirname(file), "--no-optional-locks", "status", "--porcelain=v2", "--branch"];
  // Without git or a repository the output is empty. One that was cut off still has the commit and a change.
  const output = await new Promise<string>((resolve) => {
    execFile("git", args, { env: terminal.env, timeout: GIT_TIMEOUT_MS }, (_, stdout) => resolve(stdout));
  });
  const commit = /^# branch\.oid ([0-9a-f]+)$/m.exec(output)?.[1] ?? "";
  return { message, commit, isModified: commit !== "" && /^[^#\n]/m.test(output) };
}

/** Describes a deployment as a release. */
export function releaseOf(plan: Plan, source: Source, isPruned: boolean): BeginReleaseRequest {
  const { stack, services, orphans, handovers = [] } = plan;
  const names = new Map(services.map(({ name, wanted }) => [wanted.name, name]));
  const dependencies = services.flatMap(({ name, wanted }) =>
    wanted.dependsOn.map(({ service, ...rest }) => ({ ...rest, service: name, needs: names.get(service) })),
  );
  const scaled = services.flatMap(({ name, changes }) =>
    changes.some(({ field }) => field === "replicas") ? name : [],
  );
  // If the deployment ends halfway, a rollback has to give the stopped services their replicas again.
  scaled.push(...handovers.map(({ predecessor }) => nameOf(predecessor)));
  const changesServices =
    services.some(({ action }) => action !== "keep") || (isPruned && orphans.some(({ kind }) => kind === "service"));
  return { stack, changesServices, origin: ReleaseOrigin.fromPartial({ ...source, dependencies, scaled }) };
}

/** Begins a release, before the first change. Where the cluster keeps none, a deployment works without. @throws ClientError */
export async function beginRelease(
  { flags }: Invocation,
  connection: Connection,
  request: BeginReleaseRequest,
  display: StackDisplay,
): Promise<FinishRelease> {
  const { stack, origin, changesServices } = request;
  const { number } = await connection.call(ReleasesService.begin, request).catch((error: unknown) => {
    if (origin?.restores || !lacksReleases(error)) throw error;
    const reason = hasStatus(error, Status.UNIMPLEMENTED) ? NO_RELEASES : (error as Error).message;
    if (origin?.message && changesServices) display.warn(`--message has no effect: ${reason}`);
    return { number: 0 };
  });
  if (origin?.message && !changesServices) display.tell("no service changes, so there is no release for --message");
  const states = {
    succeeded: flags.detach === true ? State.DETACHED : State.DEPLOYED,
    failed: State.FAILED,
    interrupted: State.INTERRUPTED,
  };
  return async (outcome) => {
    // Only a deployment that has seen the services run can say that an earlier failure is over.
    if (number === 0 || (!changesServices && states[outcome] !== State.DEPLOYED)) return;
    try {
      await connection.call(ReleasesService.finish, { stack, number, state: states[outcome] });
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      display.warn(`release ${number} of ${stack} stays unfinished in the history: ${error.message}`);
    }
  };
}
