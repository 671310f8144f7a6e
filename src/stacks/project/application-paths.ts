/** Lists the paths on a node that belong to the application (--keep), so that no checkout is compared with them. */

import type { PathsRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import { SQLITE_MAGIC, withSideFiles } from "../../model/volumes/side-files.js";
import { isWithin } from "../../model/volumes/volume-directories.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { FolderLayout } from "./contents.js";
import { pathName, pathOfName } from "./names.js";
import { type PathStore, storeAt, trackedIn } from "./path-stores.js";

export function planKept(layout: Omit<FolderLayout, "kept">): Pick<PathsRecord, "kept"> {
  const { stores, checkout, facts, decisions, keeps = [], issues } = layout;
  const inPlace = stores.filter((store) => store.inPlace);
  const given = keeps.map((path) => {
    const name = pathName(path, checkout, storeAt(path, stores)?.name.startsWith("~"));
    if (!storeAt(path, stores)?.inPlace && !inPlace.some((store) => isWithin(store.path, path))) {
      issues.obstacles.push(
        `--keep ${name} has no effect, because the flag is only for paths that are mounted from a node's own disk`,
      );
    }
    return name;
  });
  if (inPlace.length === 0) return {};
  const earlier = (facts.recorded.kept?.names ?? unfollowed(layout)).filter(
    (name) => decisions.get(pathOfName(name, checkout)) !== "follow",
  );
  // For a path that other programs write on the node, the checkout's copy counts only if git tracks it.
  const foreign = inPlace.filter(
    ({ isOfNode, name, path }) =>
      isOfNode && !facts.recorded.paths.some((one) => one.name === name) && !trackedIn(path, checkout)?.(path),
  );
  const own = [...foreign, ...databases(inPlace, layout)].map(({ name }) => name);
  return { kept: { names: [...new Set([...earlier, ...given, ...own])].sort() } };
}

/** An SQLite database that git does not track is data, and so are its side files. No write to it may restart a task. */
function databases(inPlace: readonly PathStore[], { checkout }: Pick<FolderLayout, "checkout">): PathStore[] {
  const paths = inPlace
    .filter(({ isFile, path }) => isFile && checkout.beginsWith(path, SQLITE_MAGIC))
    .flatMap(({ path }) => (trackedIn(path, checkout)?.(path) ? [] : withSideFiles(path)));
  return inPlace.filter(({ path }) => paths.includes(path));
}

/** A record of 0.5.0 has no list of kept paths. A file that it did not follow must still restart no task. */
function unfollowed({ uses, stores, checkout, facts, archives }: Omit<FolderLayout, "kept">): string[] {
  return uses.flatMap((use) => {
    const store = storeAt(use.path, stores);
    const isFile = store?.isFile || checkout.entry(use.path)?.kind === "file";
    const isDeployed =
      facts.live.has(nameOf(use.service)) && facts.recorded.paths.some(({ name }) => name === store?.name);
    return store?.inPlace && isFile && isDeployed && !archives.deployed("follow", use) ? use.name : [];
  });
}
