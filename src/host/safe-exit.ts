/**
 * The build adds this module to every bundle, so that no program hangs in `process.exit()`. There Node.js waits for V8's compiler threads, and one of
 * them may be waiting for a garbage collection that only the main thread can start: https://github.com/nodejs/node/issues/64274.
 */

if (process.getBuiltinModule("node:worker_threads").isMainThread) {
  const { setFlagsFromString } = process.getBuiltinModule("node:v8");
  // This compiler is busy during the whole of a short run. Code caches do not depend on the option.
  setFlagsFromString("--no-concurrent-sparkplug");
}

export {};
