/** The project's folders on the node and on a laptop. */
import { appendFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { ProjectContainer } from "../../../src/api/generated/tswarm/v1/compose_projects.js";
import { readIfExists } from "../../../src/host/missing-file.js";
import { IMAGES } from "../application.js";
import { type Change, FILES, type File, filesIn, type Machine, type Path, type Project } from "./story.js";

export class Checkouts {
  version = "v0";
  readonly tracked: Set<File>;
  readonly #modes: Map<Path, string>;
  #edits = 0;

  constructor(
    private readonly directory: string,
    private readonly project: Project,
  ) {
    this.tracked = new Set(project.hasGit ? project.tracked : []);
    this.#modes = new Map(project.mounts.map((path) => [path, "rw"]));
    for (const machine of ["node", "laptop"] as const)
      for (const file of filesIn(project.mounts)) this.#put(this.pathOf(machine, file), FILES[file]);
  }

  pathOf(machine: Machine, file = ""): string {
    return join(this.directory, machine, "shop", file);
  }

  /** Answers for git. */
  trackedIn(folder: string): readonly string[] | undefined {
    if (!this.project.hasGit) return undefined;
    const all = [...this.tracked].flatMap((file) => [this.pathOf("node", file), this.pathOf("laptop", file)]);
    return all.map((path) => relative(folder, path)).filter((path) => !path.startsWith(".."));
  }

  /** @param live where the application has its files */
  apply(step: Change, live: ReadonlyMap<File, string>): void {
    if (step.kind === "version") this.version = step.version;
    else if (step.kind === "mount") this.#modes.set(step.path, step.mode);
    else if (step.kind === "untrack") this.tracked.delete(step.file);
    else if (step.kind === "track" && this.project.hasGit) this.tracked.add(step.file);
    if (!("machine" in step)) return;
    const path = this.pathOf(step.machine, step.file);
    const source = live.get(step.file);
    if (step.kind === "edit") appendFileSync(path, `edit ${++this.#edits}\n`);
    // Whoever overwrites the live file by hand needs no tswarm to lose its data.
    else if (source === undefined || source === path) return;
    else if (step.kind === "fetch") this.#put(path, readIfExists(source));
    else this.#put(path, step.kind === "revert" ? FILES[step.file] : undefined);
  }

  /** @returns its path */
  writeCompose(machine: Machine): string {
    const { order, onFailure } = this.project;
    const services = this.#services().map(([name, mounts]) => [
      name,
      {
        image: IMAGES.other,
        restart: "always",
        environment: this.#environment(name),
        volumes: mounts.map(([path, mode]) => `./${path}:/${path}:${mode}`),
        deploy: { update_config: { order, failure_action: onFailure } },
      },
    ]);
    const path = this.pathOf(machine, "compose.yaml");
    writeFileSync(path, JSON.stringify({ services: Object.fromEntries(services) }));
    return path;
  }

  /** Returns what `docker compose up` would make on the node. */
  containers(): readonly ProjectContainer[] {
    return this.#services().map(([service, mounts]) =>
      ProjectContainer.fromPartial({
        ...{ id: service, name: `shop-${service}-1`, service, directory: this.pathOf("node"), restart: "always" },
        ...{ image: IMAGES.other, imageId: `sha256:${"1".repeat(64)}`, imageNames: [IMAGES.other] },
        mounts: mounts.map(([path]) => ({ source: this.pathOf("node", path), target: `/${path}`, isWritable: true })),
        env: this.#environment(service),
      }),
    );
  }

  #services(): (readonly [string, (readonly [Path, string])[]])[] {
    const mounts = [...this.#modes].filter(([, mode]) => mode !== "none");
    const worker = ["worker", mounts.filter(([path]) => path === "data")] as const;
    return [["web", mounts], ...(this.project.hasWorker ? [worker] : [])];
  }

  /** The worker keeps its version, so that it runs on while web is updated. */
  #environment(service: string): string[] {
    return [`SERVICE=${service}`, `VERSION=${service === "web" ? this.version : "v0"}`];
  }

  #put(path: string, content: string | undefined): void {
    mkdirSync(dirname(path), { recursive: true });
    if (content === undefined) rmSync(path, { force: true });
    else writeFileSync(path, content);
  }
}
