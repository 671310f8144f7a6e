/** Reads only the images of a stack, which needs neither `.env` nor the files that services, secrets and configs name. */
import { attempt } from "../../async/attempt.js";
import { imageProblem, parseImage } from "../../model/images/image-reference.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { readBuild } from "./build.js";
import type { Field } from "./field.js";
import { stackName, wantedServices } from "./load.js";
import { withImageKeys } from "./meaning/images.js";
import { StackNames } from "./names.js";
import { StackFileError } from "./node.js";
import { PROCESS_KEY } from "./process.js";
import { readProjectOptions } from "./project-options.js";
import { readStackFiles, type StackRequest } from "./request.js";
import { readDependencies, readImage } from "./service.js";
import { VariableError, type WhenUnset } from "./variables.js";
import { ComposeWarnings } from "./warnings.js";

export interface ImagesOfStack extends Pick<Stack, "options"> {
  readonly name: string;
  readonly services: readonly ImagesOfService[];
  readonly warnings: readonly string[];
  /** With Compose's meaning, gives that to the stack of these services, and adds the builds of other profiles. */
  readonly withMeaning?: (stack: Stack) => Stack;
}

export interface ImagesOfService extends Pick<StackService, "name" | "dependsOn" | "buildKey" | "build"> {
  /** The name in the cluster. */
  readonly fullName: string;
  /** The text in the file, and the reference with a tag; undefined for a process. */
  readonly image: { readonly written: string; readonly reference: string } | undefined;
  /** The image of each pre-start step; undefined for one that runs in the service's. */
  readonly stepImages: readonly (string | undefined)[];
  /** The images that are mounted, by their targets. */
  readonly mountedImages: ReadonlyMap<string, string>;
}

/** @throws StackFileError, also for a variable without a value or a default, unless `whenUnset` is given */
export function loadImages(given: StackRequest): ImagesOfStack {
  const notes = new ComposeWarnings();
  const { meaning } = given;
  const why = meaning ? "neither the environment nor .env has it" : "--images-only does not read .env";
  const whenUnset: WhenUnset = (name, isBare) => {
    if (!isBare) throw new VariableError(`needs the variable ${name}, but ${why}; set the variable in the environment`);
    notes.warn(`the build argument ${name} is not set and is left out, because ${why}`);
    return undefined;
  };
  const request = { whenUnset, ...given, imagesOnly: true };
  const files = readStackFiles(request, notes);
  const names = new StackNames(stackName(request, files), meaning);
  const services = wantedServices(request, files).map(([name, service]): ImagesOfService => {
    const fullName = names.ofService(name, service);
    const image = service.get(PROCESS_KEY)?.flag() ? undefined : readImage(service, fullName);
    const build = image && service.get("build");
    return {
      name,
      fullName,
      image,
      stepImages: (service.get("pre_start")?.list() ?? []).map(readStepImage),
      mountedImages: new Map(service.get("volumes")?.list().flatMap(readMountedImage)),
      dependsOn: readDependencies(service.get("depends_on")),
      ...(build && { buildKey: service.get("image") ? "named" : "alone" }),
      ...(build && request.readsBuilds && { build: readBuild(build, name, files.root.get("secrets"), notes) }),
    };
  });
  const options = readProjectOptions(files.root, notes);
  const withMeaning = (stack: Stack): Stack => withImageKeys({ ...stack, meaning }, files.root, { names, notes });
  return { name: names.stack, services, ...options, warnings: notes.warnings(), ...(meaning && { withMeaning }) };
}

/**
 * Lists the variables that images and builds use, which a limited certificate may then read. Those that only a line of
 * `.env` or a merge fills in are not among them. @throws StackFileError
 */
export function variablesOfImages(request: StackRequest): readonly string[] {
  const notes = new ComposeWarnings();
  const names = new Set<string>();
  const files = readStackFiles({ ...request, whenUsed: (name) => void names.add(name) }, notes);
  const services = wantedServices(request, files);
  names.clear();
  for (const [name, service] of services) {
    const readers = [
      () => service.get("image")?.text(),
      () => service.get("pre_start")?.list().map(readStepImage),
      () => service.get("volumes")?.list().map(readMountedImage),
      () => service.get("build") && readBuild(service.get("build")!, name, files.root.get("secrets"), notes),
    ];
    // With --no-build, a build may have a mistake.
    for (const read of readers) attempt<unknown>(read, StackFileError);
  }
  return [...names];
}

function readStepImage(step: Field): string | undefined {
  const field = step.get("image");
  const text = field?.text().trim();
  if (text !== undefined && !parseImage(text)) throw field!.wrong(`${imageProblem(text)}`);
  return text;
}

function readMountedImage(mount: Field): [target: string, image: string][] {
  const type = mount.isMapping ? mount.get("type")?.node : undefined;
  // The variables of other mounts need not be set.
  return type?.kind === "scalar" && type.raw === "image" ? [[mount.textOf("target"), mount.textOf("source")]] : [];
}
