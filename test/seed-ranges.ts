/** Lets a variable of the environment choose the seeds of a long series, so that it can run in parts. */

/** @param usual the seeds without the variable, in the same form: "17,40-43" */
export function seedsIn(variable: string, usual: string): readonly number[] {
  return (process.env[variable] ?? usual).split(",").flatMap((part) => {
    const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(part) ?? [];
    if (first === undefined) throw new Error(`${variable}: "${part}" is neither a seed nor a range such as 17-20`);
    return Array.from({ length: Number(last) - Number(first) + 1 }, (_, at) => Number(first) + at);
  });
}
