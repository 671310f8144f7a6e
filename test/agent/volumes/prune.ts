/** Prunes an engine's containers, and then its volumes with and without names. @returns what docker has printed */
export function pruneAll(docker: (...args: string[]) => string): string {
  const minor = Number(docker("version", "--format", "{{.Client.APIVersion}}").split(".")[1]);
  // Before version 1.42 of the API there is no such flag, and a prune takes named volumes anyway.
  const all = minor >= 42 ? ["--all"] : [];
  return [docker("container", "prune", "--force"), docker("volume", "prune", "--force", ...all)].join("\n");
}
