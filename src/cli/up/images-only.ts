/**
 * Implements `tsctl up --images-only`, which gives the services, as they run, the images of the files. It needs no
 * secret and no mounted file of the project, and only the rights of a limited certificate.
 */

import { isScaledToZero, isStoppedByUser } from "../../model/stacks/user-stop.js";
import { listServices } from "../../operations/objects.js";
import { Refusal } from "../../rollout/checks/refusal.js";
import { readLiveObjects } from "../../rollout/plan/live-stack.js";
import { STACK_LABEL } from "../../rollout/stack.js";
import { loadImages } from "../../stacks/compose/images-only.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { withNewImages } from "../../stacks/deploy/images-only.js";
import { checkMeaning } from "../../stacks/deploy/preconditions.js";
import { checkCheckout } from "../checkout/check.js";
import { FlagReader } from "../flag-reader.js";
import { printWarnings } from "../render/warnings.js";
import { type DeploymentCommand, deployLoaded } from "../stack/deploy.js";
import { readOrRefuse } from "../stack/files.js";
import { refuseBesideImagesOnly } from "../stack/load.js";
import { PlanBasis } from "../stack/plan-basis.js";
import { dryRun } from "./dry-run.js";
import { refuseLostFiles, replacedBy } from "./image-volumes.js";
import type { ComposeProject } from "./project.js";
import { withPullOrBuild } from "./pull-or-build.js";
import { withPulls } from "./pull-policy.js";
import { planRelease } from "./release.js";
import { selectServices } from "./selection.js";
import { showSourcesOfImages, withStoredVariables } from "./stored-variables.js";
import { withUnapplied } from "./unapplied.js";

/** The flags of `up` that are about other things than images. */
const OTHER_FLAGS = [
  ...["--remove-orphans", "--take-over", "--accept-overrides", "--allow-empty-volumes", "--apply-ignored-keys"],
  ...["--follow", "--keep", "--copy-once", "--start-empty", "--take-owners", "--renew-anon-volumes"],
];

export async function upImagesOnly(run: DeploymentCommand, project: ComposeProject): Promise<number> {
  const { given, invocation } = run;
  const flags = new FlagReader(given.flags);
  refuseBesideImagesOnly(flags, OTHER_FLAGS);
  const stored = await withStoredVariables(given, { ...project, readsBuilds: !flags.has("--no-build") }, false);
  const request = stored.project;
  const images = readOrRefuse(() => loadImages(request));
  const connection = await invocation.connect();
  // The version is 0 if no stored value was read.
  const basis = await PlanBasis.read(connection, project.name, stored.version || undefined);
  const services = await listServices(connection, { labels: { [STACK_LABEL]: project.name } });
  if (services.length === 0) {
    throw new Refusal([
      `the stack ${project.name} is not deployed, or your client certificate has no access to the stack; --images-only can only update a stack that is already deployed; if the stack is deployed under another name, add --project-name NAME; to deploy the stack for the first time, run "tsctl up" without --images-only, as a client with full access`,
    ]);
  }
  checkMeaning(project, services);
  const named = selectServices(images.withMeaning!(withNewImages(images, services)), given.args, flags);
  const idle = named.services.flatMap(({ name, spec }) => (isScaledToZero(spec) || isStoppedByUser(spec) ? name : []));
  if (idle.length > 0)
    printWarnings(given.terminal, [
      `--images-only does not start services that are stopped or scaled to 0: ${shortList(idle)}`,
    ]);
  const sources = await withPullOrBuild(invocation, connection, named, services);
  const { stack, edits } = await withPulls(invocation, connection, sources.stack, services, undefined);
  if (stack.obstacles?.length) throw new Refusal(stack.obstacles);
  const live = await readLiveObjects(connection, stack);
  const recorded = basis.record.checkout;
  const checkout = await checkCheckout(given, connection, { verb: "up", content: { request }, recorded, stack, live });
  // Only the stored variables of images were read, and they must not pass for the whole of an absent `.env`.
  const noted = await withUnapplied(run, connection, { ...request, storedVariables: undefined }, stack, services);
  sources.show();
  showSourcesOfImages(given, stored);
  if (flags.isSet("--dry-run")) return dryRun(run, connection, stack);
  const release = await planRelease(noted, connection, stack);
  return deployLoaded(release.command, connection, stack, {
    basis,
    checkout,
    edits: [edits],
    adjust: release.adjust,
    builds: stack.services.some(({ build }) => build),
    beforeChanges: (plan) => refuseLostFiles(invocation, connection, replacedBy(plan)),
  });
}
