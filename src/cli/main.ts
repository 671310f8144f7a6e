/** The main module of tsctl. */
import { run } from "./run.js";

void run();
