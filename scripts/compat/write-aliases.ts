/** The last step of `npm run build`. */
import { fileURLToPath } from "node:url";
import { writeAliases } from "./moved-exports.js";

writeAliases(fileURLToPath(new URL("../../../", import.meta.url)));
