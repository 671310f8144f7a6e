/** Reads the commands of a page of the manual, and runs them in a shell on a host, as its reader does. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BUILD, DAEMON } from "../../../scripts/fabric/programs.js";
import { chapters } from "../../docs/markdown.js";
import type { HttpsBed } from "../bed.js";

export interface PageCommand {
  readonly script: string;
  /** The output that the page shows. */
  readonly shown: string;
  /** The host in its prompt. */
  readonly host?: string;
}

/** Returns the commands of each chapter: every block of the language sh, and in blocks without a language every line after a prompt. */
export function pageCommands(path: string): ReadonlyMap<string, readonly PageCommand[]> {
  const commandsOf = (chapter: string): readonly PageCommand[] =>
    [...chapter.matchAll(/^```(\w*)\n(.*?)^```$/gms)].flatMap(([, language, text = ""]) => {
      if (language !== "") return language === "sh" ? [{ script: text, shown: "" }] : [];
      const sessions = [...text.matchAll(/^(host\d)# (.*)\n((?:(?!host\d# ).*\n)*)/gm)];
      return sessions.map(([, host = "", script = "", output = ""]) => ({ script, shown: output.trim(), host }));
    });
  const all = [...chapters(path)].map(([title, chapter]) => [title, commandsOf(chapter)] as const);
  return new Map(all.filter(([, commands]) => commands.length > 0));
}

/** Returns the head of a table with single spaces, and nothing for other output. */
export function headOf(output: string): string | undefined {
  return /^[A-Z ]+$/m.exec(output)?.[0].replace(/ +/g, " ");
}

/** A shell in which the commands of a page work as they are written, but with the bed's CA in place of Let's Encrypt. */
export class Shell {
  readonly #bed: HttpsBed;
  readonly #host: string;
  readonly #folder: string;
  readonly #programs: string;

  /** @param host a manager @param folder the working directory */
  constructor(bed: HttpsBed, host: string, folder: string) {
    this.#bed = bed;
    this.#host = host;
    this.#folder = folder;
    this.#programs = join(bed.cluster.directory, `${host}.programs`);
    mkdirSync(this.#programs, { recursive: true });
    const tsctl = `#!/bin/sh
[ "$1 $2" != "ingress enable" ] || set -- "$@" ${bed.acmeFlags().join(" ")}
exec ${process.execPath} ${join(BUILD, "src/cli/tsctl.cjs")} -s ${bed.cluster.socketOf(host)} "$@"
`;
    writeFileSync(join(this.#programs, "tsctl"), tsctl, { mode: 0o755 });
    const tswarmd = `#!/bin/sh\nexec ${DAEMON} -d ${join(bed.cluster.directory, host)} "$@"\n`;
    writeFileSync(join(this.#programs, "tswarmd"), tswarmd, { mode: 0o755 });
  }

  /** @returns the output, with that on standard error @throws Error when a command fails */
  async run(script: string): Promise<string> {
    const { cluster, rootFile } = this.#bed;
    const { DOCKER_HOST = "", DOCKER_CONFIG } = cluster.engines.clientEnvironment(this.#host);
    const variables = {
      PATH: `${this.#programs}:${process.env.PATH}`,
      CURL_CA_BUNDLE: rootFile,
      DOCKER_HOST,
      DOCKER_CONFIG,
    };
    const { status, stdout } = await this.#bed.run(this.#host, [
      ...["env", "--ignore-environment", "--chdir", this.#folder],
      ...Object.entries(variables).map(([name, value]) => `${name}=${value}`),
      ...["bash", "-e", "-o", "pipefail", "-c", `exec 2>&1\n${script.replace("YOUR_EMAIL", "admin@example.test")}`],
    ]);
    if (status !== 0) throw new Error(`${script} ended with status ${status}:\n${stdout}`);
    return stdout.trim();
  }
}
