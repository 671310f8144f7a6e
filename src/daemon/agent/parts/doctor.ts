/** Answers `tsctl doctor --node` by running this host's own tsctl, so that the checks are those of its release, and do not delay the agent. */
import { execFile } from "node:child_process";
import { isIP } from "node:net";
import { type CallHandler, unaryHandler } from "../../../agent/calls/call-handler.js";
import {
  type DoctorRequest,
  type DoctorResponse,
  NodeReportsService,
} from "../../../api/generated/tswarm/v1/node_reports.js";
import { bundlePath } from "../../../host/installation.js";
import { invalidArgument, resourceExhausted, unavailable } from "../../../rpc/status-error.js";
import type { Part, PartContext } from "../part.js";

/** The checks of the kernel may take 30 s, and the calls to managers 10 s each. */
const TIMEOUT_MS = 80_000;

export function doctor({ options }: PartContext): Part {
  return { handlers: [doctorAccess(options.controlSocket)] };
}

function doctorAccess(controlSocket: string | undefined): CallHandler {
  let isRunning = false;
  return unaryHandler(NodeReportsService.doctor, async (request) => {
    if (request.nodeAddresses.some((address) => isIP(address) === 0)) throw invalidArgument("invalid node address");
    if (isRunning) throw resourceExhausted('another "tsctl doctor" is checking the node; try again in a moment');
    isRunning = true;
    try {
      return await runDoctor(controlSocket, request);
    } finally {
      isRunning = false;
    }
  });
}

function runDoctor(socket: string | undefined, request: DoctorRequest): Promise<DoctorResponse> {
  const flags = [
    ...(socket ? [`--socket=${socket}`] : []),
    ...(request.asJson ? ["--format=json"] : []),
    ...(request.isVerbose ? ["--verbose"] : []),
    ...request.nodeAddresses.map((address) => `--node-addr=${address}`),
  ];
  const options = { env: { PATH: process.env.PATH }, timeout: TIMEOUT_MS };
  return new Promise((resolve, reject) => {
    execFile(process.execPath, [bundlePath("tsctl"), "doctor", ...flags], options, (error, output, stderr) => {
      // It prints its report at the end, and exits with status 1 if a check has failed.
      if (!error || (error.code === 1 && output !== "")) return resolve({ output, hasFailed: error !== null });
      const reason = error.killed ? `no result within ${TIMEOUT_MS / 1000} s` : stderr.split("\n")[0] || error.message;
      reject(unavailable(`the checks did not finish on the node: ${reason}`));
    });
  });
}
