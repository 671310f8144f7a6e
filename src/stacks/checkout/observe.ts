/** Observes a checkout and what its stack was deployed from, for the comparison of the two. */
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import type { DeployedCheckout } from "../../api/generated/tswarm/v1/checkout.js";
import type { Connection } from "../../operations/connection.js";
import { releasesIfAny } from "../../operations/history/releases.js";
import { type LiveObjects, nameOf, stackOf } from "../../rollout/plan/live-stack.js";
import type { Stack } from "../../rollout/stack.js";
import type { VariableUses } from "../deploy/variable-uses.js";
import { openCheckout } from "../project/checkout.js";
import type { Deployed, ObservedCheckout } from "./compare.js";
import type { CheckoutRequest } from "./former-files.js";
import { readGitState } from "./git-history.js";
import { observeFiles } from "./observe-files.js";
import { NO_VALUES, type ObservedValues, observeValues } from "./observe-values.js";
import { knownVariables, missingInImages, missingInSettings, variablesOf } from "./observe-variables.js";
import { runningHistory } from "./record.js";
import type { Intent, Settings } from "./settings.js";
import { ValueSources } from "./value-sources.js";

/** What a command has read from its checkout. */
export interface CheckoutContent {
  readonly request: CheckoutRequest;
  /** The stack as the files have it, and its variables. Both are absent with --images-only. */
  readonly read?: { readonly stack: Stack; readonly uses: VariableUses };
  readonly dotenv?: DotenvUse | undefined;
}

/** How services get their variables by `env_file: .env`, in a project that stores some. */
export interface DotenvUse {
  /** The variables that they get from the lines of the file. */
  readonly names: readonly string[];
  /** The services whose file is absent, by their names in the Compose file. */
  readonly withoutFile: readonly string[];
  readonly storedNames: readonly string[];
  /** Until stored variables have been deployed, nothing tells which variables of a service came from the file. */
  readonly isRecorded: boolean;
}

export async function observeDeployed(
  connection: Connection,
  { name, meaning }: CheckoutRequest,
  recorded: DeployedCheckout | undefined,
  live: Pick<LiveObjects, "services">,
): Promise<Deployed> {
  const services = meaning ? live.services.filter((one) => stackOf(one) === name) : [];
  const listed = recorded?.history && (await releasesIfAny(connection, name));
  return {
    checkout: recorded && { ...recorded, history: runningHistory(recorded.history, listed?.releases ?? []) },
    variables: meaning || recorded?.files.length ? knownVariables(recorded, services) : undefined,
    variablesOfServices: new Map(services.map((one) => [nameOf(one), variablesOf(one)])),
  };
}

export interface PlannedChange {
  /** The services of the command, as they will be. */
  readonly stack: Stack;
  readonly intent: Intent;
  /** The service of `tsctl run`, which is not deployed. */
  readonly oneOff?: string | undefined;
}

/** @param earlier an observation of the same command, whose files and commit still count @throws ClientError */
export async function observeCheckout(
  connection: Connection,
  { request: given, read, dotenv }: CheckoutContent,
  deployed: Deployed,
  { stack, intent, oneOff }: PlannedChange,
  earlier?: ObservedCheckout,
): Promise<ObservedCheckout & ObservedValues> {
  const request = withDotenvNamed(given);
  const checkout = openCheckout(request.projectDirectory, request.env);
  const known = deployed.variables && [...deployed.variables, ...[...deployed.variablesOfServices.values()].flat()];
  const hasImages = !read || stack.services.some(({ build }) => build);
  const services = stack.services.filter(({ name }) => name !== oneOff);
  const values = read
    ? await observeValues(connection, request, checkout, {
        sources: new ValueSources(request, read.stack, read.uses.set, checkout),
        hasAll: services.length === read.stack.services.length,
        stack: { ...stack, services },
        intent,
      })
    : NO_VALUES;
  return {
    ...values,
    isImagesOnly: !read,
    git: earlier ? earlier.git : readGitState(request.projectDirectory, request.env, deployed.checkout?.history),
    files: earlier?.files ?? observeFiles(request, checkout, deployed.checkout),
    setVariables: [...(read?.uses.set ?? []), ...(dotenv?.names ?? [])],
    missingVariables: [...(read?.uses.missing ?? [])],
    missing: [
      ...(read ? missingInSettings(request, read.uses, known, intent) : []),
      ...(hasImages ? missingInImages(request, known ?? []) : []),
    ],
    withoutDotenv: dotenv ? unstoredVariables(dotenv, stack, intent, deployed) : new Map(),
  };
}

/** `stack deploy` reads `.env` without naming it, and would not when it reads only images. */
function withDotenvNamed(request: CheckoutRequest): CheckoutRequest {
  const path = join(request.projectDirectory, ".env");
  const isRead = request.envFile === undefined && !request.imagesOnly && existsSync(path) && statSync(path).isFile();
  return isRead ? { ...request, envFile: path } : request;
}

function unstoredVariables(dotenv: DotenvUse, stack: Stack, intent: Intent, { variables }: Deployed): Settings {
  const isUnstored = (name: string): boolean =>
    !dotenv.storedNames.includes(name) && (!dotenv.isRecorded || variables!.includes(name));
  const services = stack.services.filter(({ name }) => dotenv.withoutFile.includes(name)).map(nameOf);
  return new Map(
    services.map((service) => {
      const lost = intent.services.get(service)!.lost.flatMap((field) => /^env (.*)/s.exec(field)?.[1] ?? []);
      return [service, lost.filter(isUnstored)];
    }),
  );
}
