/** The build adds this module to every bundle, so that an error that ends a program or thread names TypeScript files and lines too. */
import { stackOf } from "./stack-trace.js";

process.on("uncaughtExceptionMonitor", (error: unknown) => {
  if (error instanceof Error) error.stack = stackOf(error);
});
