/** Tells an image from a program of the host, and both from arguments, by where "--" stands on the command line. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { looksLikeImage, normalizedName, parseImage } from "../../model/images/image-reference.js";
import { readWorkload } from "../../model/workload.js";
import { ClientError } from "../../operations/failure.js";
import { serviceName } from "../../operations/objects.js";
import { UsageError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { quote } from "../values/shell-words.js";

type CommandLine = Pick<Invocation, "args" | "flags" | "typed">;

/**
 * Returns the flags of `service create` with the runtime that its arguments ask for. As in Docker, the first argument is
 * an image. Only after "--" is it a program of the host.
 * @throws UsageError with the line to type, for `service create /bin/server` and for `service create -- nginx:1.27`
 */
export function withRuntimeFlag(line: CommandLine): Invocation["flags"] {
  const { args, flags, typed } = line;
  const [first] = args;
  if (!first || namesRuntime(line)) return flags;
  if (followsDashes(line, args.length)) {
    if (!looksLikeImage(first)) return { ...flags, runtime: "process" };
    const corrected = lineText(typed.toSpliced(-args.length - 1, 1));
    throw new UsageError(
      `${first} looks like an image, but a program of the host follows --; to use it as the image, run "${corrected}"`,
    );
  }
  if (!/^[./]/.test(first)) return { ...flags, runtime: "container" };
  const corrected = lineText(typed.toSpliced(-args.length, 0, "--"));
  throw new UsageError(`${first} is a path, not an image; to start it as a program of the host, run "${corrected}"`);
}

/** Explains the failure of a service whose arguments were typed without "--". A flag after them cannot be told from an argument. */
export function withCommandAdvice(error: unknown, line: CommandLine): unknown {
  if (!(error instanceof ClientError) || followsDashes(line, line.args.length)) return error;
  const [first = "", second] = line.args;
  const flag = line.args.find((word) => /^--\w/.test(word));
  const isImage = !namesRuntime(line);
  if (isImage && second === "--")
    error.message += `; as in Docker, -- was passed to ${first}, because it comes after the image; if the image does not expect --, leave it out`;
  else if (flag)
    error.message += `; the flag ${flag.split("=", 1)[0]} was passed to ${first}, because it comes after that word; if the flag was meant for tsctl, put it before ${first}`;
  if (isImage && /^[\w.-]+$/.test(first))
    error.message += `; tsctl has taken ${first} for an image; if ${first} is a program of the host, put -- before it`;
  return error;
}

/**
 * Returns the new command of `service update` or `service plan`. Docker takes no word after the service, so one without
 * "--" is more likely an image or a second service.
 * @throws UsageError
 */
export function readNewCommand(line: CommandLine): readonly string[] {
  const command = line.args.slice(1);
  if (command.length === 0 || followsDashes(line, command.length) || followsDashes(line, line.args.length))
    return command;
  throw new UsageError(
    `unexpected argument ${command[0]} after the service; to change the image, use --image ${command[0]}; to change the command, put -- before it`,
  );
}

/** Rejects an image in the place of an argument. @throws UsageError for `service update web nginx:1.28`, unless the word may be an argument */
export function refuseImageAsArgument(service: Service, [first = ""]: readonly string[]): void {
  const image = looksLikeImage(first) ? parseImage(first) : undefined;
  if (!image) return;
  const workload = readWorkload(service.spec?.task);
  const own = workload.kind === "container" ? parseImage(workload.spec.image) : undefined;
  if (workload.kind === "process") {
    throw new UsageError(
      `${first} looks like an image, but ${serviceName(service)} runs a process instead of a container; to run the image, create a new service`,
    );
  }
  if (own && normalizedName(own) === normalizedName(image)) {
    throw new UsageError(`${first} looks like an image, not an argument; use --image ${first}`);
  }
}

function namesRuntime({ flags }: CommandLine): boolean {
  return flags.image !== undefined || flags.runtime !== undefined;
}

/** Whether "--" ends the flags right before the last `count` words. It does not where a flag has taken it as its value. */
function followsDashes({ flags, typed }: CommandLine, count: number): boolean {
  const before = typed.slice(0, typed.length - count);
  const isValue = /^-./.test(before.at(-2) ?? "") && Object.values(flags).flat().includes("--");
  return before.at(-1) === "--" && !isValue;
}

function lineText(words: readonly string[]): string {
  return ["tsctl", ...words].map(quote).join(" ");
}
