/** What a release has stored, and what its tsctl printed. test/data/released/README.md describes the archives. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { writeShiftedPrograms } from "../../scripts/fabric/shifted-clock.js";
import { scriptWithoutArguments } from "../../src/model/secrets/hidden-arguments.js";
import { viewerLabels } from "../../src/model/secrets/viewer-forms.js";
import { temporaryDirectory } from "../temporary-directory.js";

export type Row = Readonly<Record<string, unknown>>;

export class ReleasedArchive {
  private constructor(private readonly folder: string) {}

  /**
   * Unpacks an archive for a serial test. Its certificates, tokens, silences and events expire, so for the daemons
   * that the test starts, and for `node` and `curl`, it is a minute after the archive's last file was written.
   * @param file the archive
   */
  static unpack(t: ExecutionContext, file: string): ReleasedArchive {
    const folder = temporaryDirectory(t);
    execFileSync("tar", ["-xzf", file, "-C", folder]);
    // A state folder has a link to its agent's pid in /proc, which a recursive `readdirSync` would follow.
    const seconds = execFileSync("find", [folder, "-type", "f", "-printf", "%Ts "], { encoding: "utf8" }).split(" ");
    const programs = temporaryDirectory(t);
    writeShiftedPrograms(programs, (Math.max(...seconds.map(Number)) + 60) * 1000);
    const { PATH } = process.env;
    process.env.PATH = `${programs}:${PATH}`;
    t.teardown(() => {
      process.env.PATH = PATH;
    });
    return new ReleasedArchive(folder);
  }

  path(file: string): string {
    return join(this.folder, file);
  }

  text(file: string): string {
    return readFileSync(this.path(file), "utf8");
  }

  /** Returns what the release printed. @param without keys to leave out, at any depth */
  recorded(name: string, without: readonly string[] = []): readonly Row[] {
    return JSON.parse(this.text(`${name}.json`), (key, value) => {
      if (without.includes(key)) return undefined;
      // Lists used to show the arguments of commands.
      if (/^(service|volume)-ls$/.test(name) && key === "labels") return viewerLabels(value);
      return value?.runtime === "process" && value.runs
        ? { ...value, runs: scriptWithoutArguments(value.runs) }
        : value;
    }) as Row[];
  }
}
