/** The last step of the build: writes its version, the recipe from which tsctl makes packages, and what the npm package leaves out. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { BUILD } from "../../src/host/installation.js";
import { currentBuild, writeRecipe } from "./recipe.js";

/** "files" in package.json must not have such patterns: npm 12 makes a rule of every match, and then takes minutes to pack. */
const NOT_PACKED = ["*.js.map", "/src/**/*.d.ts"];

writeRecipe(currentBuild());
writeFileSync(join(BUILD, ".npmignore"), `${NOT_PACKED.join("\n")}\n`);
