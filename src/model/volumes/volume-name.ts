/** Checks names of volumes by Docker's rule and in its words. */

/** A volume's name is also the name of its folder, which NAME_MAX of <linux/limits.h> limits. */
const MAX_LENGTH = 255;

/** Checks the name of a volume. @returns why a volume cannot have such a name; undefined when it can */
export function volumeNameProblem(name: string): string | undefined {
  if (name.length === 1) return "volume name is too short, names should be at least two alphanumeric characters";
  if (name.length > MAX_LENGTH) return `volume name is too long, names have at most ${MAX_LENGTH} characters`;
  if (/^[a-zA-Z0-9][a-zA-Z0-9_.-]+$/.test(name)) return undefined;
  return `${JSON.stringify(name)} includes invalid characters for a local volume name, only "[a-zA-Z0-9][a-zA-Z0-9_.-]" are allowed`;
}
