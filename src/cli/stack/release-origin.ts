/** Collects what only the client knows of a release: its message, its git commit, and the order of its services. */
import { execFile } from "node:child_process";
import { dirname } from "node:path";
import type { Command } from "commander";
import { ReleaseOrigin } from "../../api/generated/tswarm/v1/releases.js";
import { MAX_RELEASE_MESSAGE } from "../../model/stacks/releases.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";

const GIT_TIMEOUT_MS = 5000;

export type ReleaseSource = Pick<ReleaseOrigin, "message" | "commit" | "isModified"> &
  Partial<Pick<ReleaseOrigin, "unapplied">>;

export function addMessageFlag(command: Command): void {
  command.option("-m, --message <text>", 'Describe the release in "tsctl stack history"');
}

/** @throws UsageError */
export function readMessage(flags: FlagReader): string {
  const message = flags.value("--message", nonEmpty) ?? "";
  if (message.length <= MAX_RELEASE_MESSAGE) return message;
  throw new UsageError(`--message: at most ${MAX_RELEASE_MESSAGE} characters are allowed`);
}

/** Reads the message, and the state of the repository that has the folder or the first Compose file. @throws UsageError */
export async function readSource({ flags: values, terminal }: Invocation, folder?: string): Promise<ReleaseSource> {
  const flags = new FlagReader(values);
  const message = readMessage(flags);
  const [file = ""] = flags.values("--compose-file", nonEmpty).flatMap((text) => text.split(","));
  const args = ["-C", folder ?? dirname(file), "--no-optional-locks", "status", "--porcelain=v2", "--branch"];
  // Without git or a repository the output is empty. One that was cut off still has the commit and a change.
  const output = await new Promise<string>((resolve) => {
    execFile("git", args, { env: terminal.env, timeout: GIT_TIMEOUT_MS }, (_, stdout) => resolve(stdout));
  });
  const commit = /^# branch\.oid ([0-9a-f]+)$/m.exec(output)?.[1] ?? "";
  return { message, commit, isModified: commit !== "" && /^[^#\n]/m.test(output) };
}

/** Describes a deployment as a release. */
export function originOf(
  { services, handovers = [] }: StackPlan,
  source: ReleaseSource,
  isBuilt = false,
): ReleaseOrigin {
  const names = new Map(services.map(({ name, wanted }) => [wanted.name, name]));
  const dependencies = services.flatMap(({ name, wanted }) =>
    wanted.dependsOn.map(({ service, ...rest }) => ({ ...rest, service: name, needs: names.get(service) })),
  );
  const scaled = services.flatMap(({ name, changes }) =>
    changes.some(({ field }) => field === "replicas") ? name : [],
  );
  // If the deployment ends halfway, a rollback has to give the stopped services their replicas again.
  scaled.push(...handovers.map(({ predecessor }) => nameOf(predecessor)));
  const written = services.flatMap(({ name, action }) => (action === "keep" ? [] : name));
  const unbuilt = services.flatMap(({ name, wanted }) =>
    wanted.buildKey && (!isBuilt || wanted.source === "pull") ? name : [],
  );
  return ReleaseOrigin.fromPartial({ ...source, dependencies, scaled, written, unbuilt });
}
