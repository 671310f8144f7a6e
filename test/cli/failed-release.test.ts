/** Tests what a failed deployment says of the release that its services are at. */
import test from "ava";
import {
  Deployment,
  DeploymentFailure,
  Deployment_State as State,
} from "../../src/api/generated/tswarm/v1/deployments.js";
import { ListReleasesResponse, Release_State as ReleaseState } from "../../src/api/generated/tswarm/v1/releases.js";
import { failureError } from "../../src/cli/stack/failure/report.js";

interface Case {
  readonly deployment: Parameters<typeof Deployment.fromPartial>[0];
  /** The releases that each service runs. Of the stack's releases, only the first has succeeded. */
  readonly running: Readonly<Record<string, readonly number[]>>;
  /** The services without a running task. */
  readonly down?: readonly string[];
  readonly withNewSettings?: readonly string[];
  readonly stopped?: readonly string[];
  readonly lines: readonly string[];
  readonly advisesRollback?: boolean;
}

const change = (action: string, name: string) => ({ kind: "service", action, name });
const CAUSE = "service shop_web failed to start";
const FAILURE = DeploymentFailure.fromPartial({ service: "shop_web", message: CAUSE });

const LIST = "The state of the services:";

const CASES: Readonly<Record<string, Case>> = {
  "only the service that has failed is not said to run its release": {
    deployment: { release: 2, changes: [change("updated", "shop_db"), change("updated", "shop_web")] },
    running: { shop_cache: [2], shop_db: [2], shop_web: [2] },
    lines: [
      LIST,
      "- shop_web is left at the failed release 2.",
      "- shop_db runs the new release 2.",
      "- shop_cache runs the same version as before release 2.",
    ],
  },
  "services in the same state share an item": {
    deployment: { release: 2, changes: [change("updated", "shop_web")] },
    running: { shop_cache: [1], shop_db: [1], shop_web: [1, 2] },
    lines: [
      LIST,
      "- shop_web was partly updated, and runs a mix of releases 1 and 2.",
      "- shop_cache, shop_db were not changed by this command, and run release 1.",
    ],
  },
  "a service whose new tasks keep failing is not said to run the earlier release as before": {
    deployment: { release: 2, changes: [change("updated", "shop_db"), change("updated", "shop_web")] },
    running: { shop_db: [2], shop_web: [1] },
    withNewSettings: ["shop_db", "shop_web"],
    lines: [LIST, "- shop_web was given new settings, but still runs release 1.", "- shop_db runs the new release 2."],
  },
  "a release that was rolled back is not said to run": {
    deployment: { release: 3, state: State.ROLLED_BACK, changes: [change("updated", "shop_web")] },
    running: { shop_web: [3] },
    lines: ["All services run the same versions as before release 3."],
  },
  "a service that is starting again after its own rollback needs no other": {
    deployment: { release: 2, changes: [change("updated", "shop_web")] },
    running: { shop_web: [1] },
    down: ["shop_web"],
    lines: ["The service shop_web is back on its earlier settings, but is down (no running task)."],
    advisesRollback: false,
  },
  "an interrupted undo says which services go on rolling back": {
    deployment: {
      release: 2,
      state: State.INTERRUPTED,
      changes: [change("updated", "shop_db"), change("updated", "shop_web")],
      undoChanges: [change("updated", "shop_web")],
    },
    running: { shop_db: [2], shop_web: [2] },
    withNewSettings: ["shop_db"],
    lines: [LIST, "- shop_web is being rolled back, and still runs release 2.", "- shop_db runs the new release 2."],
    advisesRollback: true,
  },
  "a single service needs no list": {
    deployment: { release: 2, changes: [change("updated", "shop_web")] },
    running: { shop_web: [2] },
    lines: ["The service shop_web is left at the failed release 2."],
  },
  "a service that stores the failed release is named": {
    deployment: { release: 2, changes: [change("updated", "shop_web")] },
    running: { shop_db: [1], shop_web: [1] },
    withNewSettings: ["shop_web"],
    lines: [
      "The running tasks are still those of release 1.",
      "However, the service shop_web is already set to the new version, so its next task would start with that version.",
    ],
    advisesRollback: true,
  },
  "a service that has rolled back by itself is not said to store the failed release": {
    deployment: { release: 2, changes: [change("updated", "shop_web")] },
    running: { shop_db: [1], shop_web: [1] },
    lines: ["The service shop_web is back on its earlier settings.", "All services run release 1."],
    advisesRollback: false,
  },
  "a service that the deployment has removed explains the advice to roll back to the running release": {
    deployment: { release: 2, changes: [change("removed", "shop_web")] },
    running: { shop_db: [1] },
    lines: [
      "All services run release 1.",
      "However, the service shop_web of release 1 was removed, and a rollback would create it again.",
    ],
    advisesRollback: true,
  },
  "a stopped service that stores the failed release is a reason to roll back": {
    deployment: { release: 2, changes: [change("updated", "shop_web"), change("updated", "shop_db")] },
    running: { shop_db: [], shop_web: [1] },
    withNewSettings: ["shop_db"],
    stopped: ["shop_db"],
    lines: [
      'The service shop_db is stopped (no running task), as "tsctl stop" had left it before this deployment.',
      "The running tasks are still those of release 1.",
      "However, the service shop_db is already set to the new version, so its next task would start with that version.",
    ],
    advisesRollback: true,
  },
  "a service that the user has stopped is not reported as a fault": {
    deployment: { release: 2, state: State.ROLLED_BACK, changes: [change("updated", "shop_web")] },
    running: { shop_db: [1], shop_web: [1] },
    stopped: ["shop_db"],
    lines: [
      'The service shop_db is stopped (no running task), as "tsctl stop" had left it before this deployment.',
      "All other services run release 1.",
    ],
  },
  "running releases that the way back passes over are said to have failed": {
    deployment: { release: 4, changes: [change("updated", "shop_web")] },
    running: { shop_db: [3], shop_web: [2] },
    lines: [
      LIST,
      "- shop_web is back on its earlier settings, and runs release 2.",
      "- shop_db was not changed by this command, and runs release 3.",
      "The earlier releases 2 and 3 did not succeed either.",
    ],
  },
  "a failed rollback by hand begins with what it has changed": {
    deployment: { release: 3, restores: 1, changes: [change("updated", "shop_web")] },
    running: { shop_db: [2], shop_web: [3] },
    lines: [
      LIST,
      "- shop_web was rolled back, and runs release 1.",
      "- shop_db was not rolled back, and runs release 2.",
    ],
  },
  "the user learns what a rollback by hand does to a service that was kept": {
    deployment: {
      release: 2,
      state: State.ROLLED_BACK,
      changes: [change("updated", "shop_web"), change("created", "shop_admin")],
      undoChanges: [change("updated", "shop_web")],
      kept: { names: ["shop_admin"] },
    },
    running: { shop_admin: [2], shop_web: [1] },
    lines: [
      LIST,
      "- shop_web was rolled back, and runs release 1.",
      "- shop_admin runs the new release 2.",
      'If you accept this risk, use "tsctl stack rollback", which removes shop_admin, unless that would open a protected URL.',
    ],
  },
  "an automatic rollback that stops says what it has removed, and advises no repetition": {
    deployment: {
      release: 2,
      changes: [change("created", "shop_web"), change("updated", "shop_db")],
      undoChanges: [change("removed", "shop_web")],
      undoFailure:
        "the service shop_db was changed concurrently; repeat your command when no other deployment is running",
    },
    running: { shop_db: [2] },
    lines: [
      "The rollback stopped, because the service shop_db was changed concurrently.",
      LIST,
      "- shop_db runs the new release 2.",
      "- shop_web was new, and the rollback has removed it.",
    ],
  },
};

for (const [title, one] of Object.entries(CASES)) {
  const { deployment, running, down = [], withNewSettings = [], stopped = [], lines, advisesRollback } = one;
  test(title, (t) => {
    const { details, hints } = failureError({
      deployment: Deployment.fromPartial({ stack: "shop", state: State.FAILED, failure: FAILURE, ...deployment }),
      cause: { failure: FAILURE, place: "", log: [] },
      releases: ListReleasesResponse.fromPartial({
        releases: [{ number: 1, state: ReleaseState.DEPLOYED, services: [{ name: "shop_web" }] }],
        running: {
          entries: Object.entries(running).map(([service, numbers]) => ({
            service,
            numbers: [...numbers],
            isDown: down.includes(service),
          })),
        },
      }),
      hasTask: false,
      expectsUndo: false,
      withNewSettings,
      stopped,
      notes: [],
    });
    t.deepEqual(details, [`The ${CAUSE}.`, ...lines]);
    const hasAdvice = hints.some(([, command]) => command === "tsctl stack rollback --to 1 shop");
    if (advisesRollback !== undefined) t.is(hasAdvice, advisesRollback);
  });
}
