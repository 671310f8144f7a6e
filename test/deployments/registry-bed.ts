/** Provides the tests of a file with one cluster and its registry, and with images that tell their version. */
import type { TestFn } from "ava";
import type { ImageOptions } from "../../scripts/fabric/image.js";
import { RegistryCluster, type RegistryClusterOptions } from "../../scripts/fabric/registry-cluster.js";

/**
 * Starts the cluster before the file's tests, and removes it after them.
 * @param tag two letters that are unique among the tests
 * @returns the function with which tests get the cluster
 */
export function useRegistryCluster(
  test: TestFn,
  tag: string,
  options: Omit<RegistryClusterOptions, "tag">,
): () => RegistryCluster {
  let bed: RegistryCluster | undefined;
  test.before(async () => {
    bed = await RegistryCluster.start({ ...options, tag: `${tag}${process.pid % 10_000}` });
  });
  test.afterEach.always((t) => {
    if (!t.passed && bed) t.log(bed.cluster.logs());
  });
  test.after.always(() => bed?.remove());
  return () => bed!;
}

/** Returns an image that prints its version, serves it at port 80, and ends at once on SIGTERM. @param files further files, in the version's layer */
export function release(version: string, files: ImageOptions["files"] = {}): Omit<ImageOptions, "tags"> {
  return {
    files: { "/www/index.html": `${version}\n`, ...files },
    config: { Cmd: ["sh", "-c", "trap exit TERM; cat /www/index.html; httpd -f -h /www & wait"] },
  };
}
