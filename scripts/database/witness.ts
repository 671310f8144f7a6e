/**
 * Records every start of a service's tasks, without asking tswarm. All hosts of a fabric share one kernel, so each task locks the same file for as
 * long as any of its processes lives. A task that finds the file locked has started beside another one, however short the overlap is.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeImage } from "../fabric/image.js";

export type Runtime = "container" | "process";

export interface Start {
  readonly node: string;
  /** The task's variable RELEASE. */
  readonly release: number;
  /** Whether another task of the service was alive. */
  readonly overlaps: boolean;
  /** Whether the task's data folder was empty. */
  readonly isEmpty: boolean;
}

const IMAGE = "witness:1";

/** Returns the image of witnessed containers, whose programs come from the host's /usr. */
export function witnessImage(): Buffer {
  return makeImage({ tags: [IMAGE] });
}

/** The command inherits the lock with its file descriptor. */
const SCRIPT = `folder=$1
shift
exec 9>>"$folder/record/lock"
/usr/bin/flock --nonblock 9 && company=alone || company=overlaps
[ -n "$(ls -A "$folder/data")" ] && content=filled || content=empty
echo "$NODE $RELEASE $company $content" >>"$folder/record/starts"
exec "$@"
`;

export class Witness {
  /** Where tasks mount their volume. It stays empty on the host. */
  readonly dataFolder: string;
  readonly #folder: string;

  /** @param folder a new folder that all hosts see */
  constructor(folder: string) {
    this.#folder = folder;
    this.dataFolder = join(folder, "data");
    mkdirSync(this.dataFolder, { recursive: true });
    mkdirSync(join(folder, "record"));
    writeFileSync(join(folder, "record/starts"), "");
    writeFileSync(join(folder, "record/witness"), SCRIPT);
  }

  /** Returns the last arguments of `tsctl service create`, with which the tasks run a command under this witness. */
  serviceArguments(runtime: Runtime, release: number, command: readonly string[]): readonly string[] {
    const record = join(this.#folder, "record");
    const container = [
      ...["--image", IMAGE, "--no-resolve-image", "--pull", "never"],
      ...["--mount", "type=bind,source=/usr,target=/usr,readonly"],
      ...["--mount", `type=bind,source=${record},target=${record}`],
    ];
    return [
      ...["--env", "NODE={{.Node.Hostname}}", "--env", `RELEASE=${release}`],
      ...(runtime === "container" ? container : []),
      ...["--", "sh", join(record, "witness"), this.#folder, ...command],
    ];
  }

  /** Returns the keys of a Compose service whose containers run a command under this witness. */
  composeKeys(command: readonly string[], volumes: readonly string[]): object {
    const record = join(this.#folder, "record");
    return {
      image: IMAGE,
      environment: { NODE: "{{.Node.Hostname}}", RELEASE: "1" },
      volumes: [...volumes, "/usr:/usr:ro", `${record}:${record}`],
      command: ["sh", join(record, "witness"), this.#folder, ...command].map((word) => word.replaceAll("$", "$$$$")),
    };
  }

  /** All starts so far, in their order. */
  get starts(): readonly Start[] {
    const lines = readFileSync(join(this.#folder, "record/starts"), "utf8").split("\n").slice(0, -1);
    return lines.map((line) => {
      const [node, release, company, content] = line.split(" ");
      return { node: node!, release: Number(release), overlaps: company === "overlaps", isEmpty: content === "empty" };
    });
  }
}
