/** Resolves short names, so that `web` means the service `shop_web` in the folder of the project shop. */
import { attempt } from "../../async/attempt.js";
import { ClientError } from "../../operations/failure.js";
import { UsageError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { defaultFiles, existing } from "./default-files.js";
import type { NameKind } from "./name-arguments.js";
import type { ComposeProject } from "./project.js";

type Caller = Pick<Invocation, "connect" | "terminal">;

/** The short names of one command line. The project's files are read only for a name that no object has. */
export class ShortNames {
  /** Undefined where there is certainly no project. */
  readonly #directory: string | undefined;
  #project: Promise<ComposeProject | undefined> | undefined;

  constructor(
    private readonly caller: Caller,
    private readonly options: { readonly isQuiet?: boolean } = {},
  ) {
    const directory = attempt(() => process.cwd());
    this.#directory = directory !== undefined && mayBeProject(directory, caller.terminal.env) ? directory : undefined;
  }

  /**
   * Returns the name in the cluster, if the argument means an object of the project. An object with exactly that name
   * comes before it, and an id that begins like it, as one may with `db`, comes after it.
   */
  async fullName(argument: string, kinds: readonly NameKind[]): Promise<string> {
    if (this.#directory === undefined || argument === "" || argument.startsWith(".")) return argument;
    const connection = await this.caller.connect();
    if (await (await import("./exact-names.js")).isExactName(connection, argument, kinds)) return argument;
    this.#project ??= this.#find().catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error;
      if (!this.options.isQuiet)
        printWarnings(this.caller.terminal, [
          `short service names do not work here, because the Compose project cannot be read; ${error.message}; use the full name, as in PROJECT_SERVICE`,
        ]);
      return undefined;
    });
    const project = await this.#project;
    if (!project) return argument;
    return (await (await import("./project-names.js")).nameInProject(connection, project, argument, kinds)) ?? argument;
  }

  /** Returns the stack of the folder's project. @throws UsageError */
  async stack(willChange: boolean): Promise<string> {
    const project = await this.#find().catch((error: unknown) => {
      throw error instanceof ClientError ? new UsageError(error.message) : error;
    });
    if (!project)
      throw new UsageError("missing required argument 'stack'; name the stack, or go to its project's folder");
    if (willChange) await (await import("./project-names.js")).checkOwnStack(await this.caller.connect(), project.name);
    return project.name;
  }

  async #find(): Promise<ComposeProject | undefined> {
    if (this.#directory === undefined) return undefined;
    return (await import("./project.js")).findProject({ directory: this.#directory, env: this.caller.terminal.env });
  }
}

/** Returns the full name of a service, or of a task such as `web.2`. */
export function fullName(caller: Caller, argument: string): Promise<string> {
  return new ShortNames(caller).fullName(argument, ["service", "task"]);
}

/** A cheap test, which saves a call and loading the Compose parser in other folders. A `.env` may name the files. */
export function mayBeProject(directory: string, env: Invocation["terminal"]["env"]): boolean {
  if (env.COMPOSE_FILE || env.COMPOSE_ENV_FILES) return true;
  return existing(directory, [".env"]).length + defaultFiles(directory).length > 0;
}
