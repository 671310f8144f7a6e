/** Recognizes a habit from Docker: an image is given where tsctl expects a program or its arguments. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { looksLikeImage, normalizedName, parseImage } from "../../model/images/image-reference.js";
import { readWorkload } from "../../model/workload.js";
import { ClientError } from "../../operations/failure.js";
import { serviceName } from "../../operations/objects.js";
import { UsageError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { quote } from "../values/shell-words.js";

/** Rejects an image in the place of a program. @throws UsageError with the line to type, for `service create --name web nginx:1.27` */
export function refuseImageAsProgram({ args, flags, typed }: Pick<Invocation, "args" | "flags" | "typed">): void {
  const [first = "", ...rest] = args;
  if (flags.image !== undefined || flags.runtime !== undefined || !looksLikeImage(first)) return;
  const flagsTyped = typed.slice(0, typed.length - args.length);
  if (flagsTyped.at(-1) === "--") flagsTyped.pop();
  const name = flags.name === undefined ? ["--name", nameFor(first)] : [];
  const line = ["tsctl", ...flagsTyped, ...name, "--image", first, ...(rest.length > 0 ? ["--", ...rest] : [])];
  throw new UsageError(
    `${first} looks like an image, not a program; to use it as the image, run "${line.map(quote).join(" ")}"`,
  );
}

/**
 * Explains the failure of a service whose command was typed without "--". An image without a tag cannot be told from a
 * program, and a flag after the command cannot be told from an argument.
 */
export function withCommandAdvice(
  error: unknown,
  { args, flags, typed }: Pick<Invocation, "args" | "flags" | "typed">,
  service: string,
): unknown {
  if (!(error instanceof ClientError) || typed.at(-args.length - 1) === "--") return error;
  const [first = ""] = args;
  const flag = args.find((word) => /^--\w/.test(word));
  if (
    flags.image === undefined &&
    flags.runtime === undefined &&
    parseImage(first) &&
    !error.message.includes("--image")
  )
    error.message += `; without --image, tsctl has run ${first} as a program on the host; if ${first} is an image, remove the service with "tsctl service rm ${service}", and create it again with --image ${first}`;
  if (flag)
    error.message += `; the flag ${flag.split("=", 1)[0]} was passed to ${first}, because it comes after that word; if the flag was meant for tsctl, put it before ${first}`;
  return error;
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

/** Derives a service's name from its image: `nginx` for `ghcr.io/team/nginx:1.27`. */
function nameFor(image: string): string {
  const last = parseImage(image)?.path.split("/").at(-1) ?? "";
  return last.replaceAll(/[^a-z0-9]+/g, "-");
}
