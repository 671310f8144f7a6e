/** A step of `npm run build`, after the programs have been bundled. */
import { fileURLToPath } from "node:url";
import { writeAliases } from "./moved-exports.js";
import { writePackageExports } from "./package-exports.js";

const project = fileURLToPath(new URL("../../../", import.meta.url));
writeAliases(project);
writePackageExports(project);
