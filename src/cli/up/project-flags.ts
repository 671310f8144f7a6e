/** Reads the flags that name a project and its files, as those of `docker compose` do. */
import { UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { filesWithInput, readOrRefuse } from "../stack/files.js";
import { type ComposeProject, findProject } from "./project.js";

export { addProjectFlags, addServicesFlags } from "./file-flags.js";

/** @throws UsageError */
export async function readProject(invocation: Invocation): Promise<ComposeProject> {
  const project = await searchProject(invocation);
  if (project) return project;
  throw new UsageError(
    `there is no compose.yaml or docker-compose.yml in ${invocation.flags.projectDirectory ?? "this folder"} or above it; go to the project's folder, or use --file`,
  );
}

/** @returns undefined outside of a project @throws UsageError */
export async function searchProject({ terminal, flags: values }: Invocation): Promise<ComposeProject | undefined> {
  const flags = new FlagReader(values);
  const files = flags.valuesIfGiven("--file", nonEmpty);
  const search = {
    directory: process.cwd(),
    env: terminal.env,
    files,
    name: flags.value("--project-name", nonEmpty),
    envFiles: flags.valuesIfGiven("--env-file", nonEmpty),
    profiles: flags.valuesIfGiven("--profile", nonEmpty),
    projectDirectory: flags.value("--project-directory", nonEmpty),
    readFile: await filesWithInput(files ?? [], "--file", terminal),
  };
  return readOrRefuse(() => findProject(search));
}
