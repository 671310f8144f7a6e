import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildPackage } from "../../scripts/package/build-package.js";

/** Builds the Debian package from build/, in a folder that is removed when the process exits. */
export function builtPackage(): string {
  const folder = mkdtempSync(join(tmpdir(), "tswarm-systems-"));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  const path = buildPackage({ work: join(folder, "work"), output: folder, revision: "1", compression: "none" });
  rmSync(join(folder, "work"), { recursive: true });
  return path;
}
