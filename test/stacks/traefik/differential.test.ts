/** Gives seeded routers, middlewares and entry points to the real Traefik and, converted, to a real HAProxy, and sends both the same requests. Needs root. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { createSecureContext } from "node:tls";
import test, { type ExecutionContext } from "ava";
import { CLONE_NEWNET, unshare } from "../../../native-bindings/libc.js";
import type { Conversion } from "../../../src/stacks/traefik/convert.js";
import { RunningHaproxy } from "../../agent/ingress/haproxy/running-haproxy.js";
import { certificate, Task } from "../../agent/ingress/haproxy/tasks.js";
import { seededRandom } from "../../chance.js";
import { skipWithout } from "../../skip-without.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import {
  type Configuration,
  drawConfiguration,
  LOGIN_PORT,
  portOfTraefik,
  type Request,
  SERVER,
  SETUPS,
  TASK_PORT,
} from "./differential/configurations.js";
import { conversionOf, tableOf } from "./differential/converted.js";
import { startTraefik, TRAEFIK } from "./differential/real-traefik.js";

/** For each way to run Traefik. */
const COUNT = Number(process.env.CONFIGURATIONS ?? 40);
const AT_ONCE = 3;
const TIMEOUT_MS = 30_000;
const TLS_CONTEXT = createSecureContext();
/** Both proxies route by the header Host, whatever name the handshake had. */
const SERVER_NAME = "any.test";
const CERTIFICATE = certificate("any", [SERVER_NAME]);

/** Keeps its connections, so that few handshakes are needed. */
class Client {
  readonly #plain = new http.Agent({ keepAlive: true });
  readonly #secure = new https.Agent({
    keepAlive: true,
    rejectUnauthorized: false,
    secureContext: TLS_CONTEXT,
    servername: SERVER_NAME,
  });

  /** Returns whether the request has reached a task. */
  isAdmitted(
    { isTls, client, address, method, host, path, headers }: Request,
    port: number | undefined,
  ): Promise<boolean> {
    if (port === undefined) return Promise.resolve(false);
    const agent = isTls ? this.#secure : this.#plain;
    const options = { agent, host: address, port, localAddress: client, method, path, headers: { ...headers, host } };
    return new Promise((resolve, reject) => {
      const request = (isTls ? https : http).request({ ...options, timeout: TIMEOUT_MS }, (response) =>
        response.resume().on("end", () => resolve(response.statusCode === 200)),
      );
      request.on("timeout", () => reject(new Error(`no answer from port ${port} for ${host}${path}`)));
      request.on("error", () => resolve(false)).end();
    });
  }

  [Symbol.dispose](): void {
    this.#plain.destroy();
    this.#secure.destroy();
  }
}

async function startProxy(
  t: ExecutionContext,
  conversions: readonly Conversion[],
  task: Task,
): Promise<RunningHaproxy> {
  const { routes, passwordFiles } = await tableOf(conversions);
  const setup = {
    routes,
    passwordFiles,
    servers: Object.fromEntries(routes.flatMap(({ shares }) => shares.map(({ serviceId }) => [serviceId, [task]]))),
    certificates: { [SERVER_NAME]: CERTIFICATE },
  };
  const proxy = await RunningHaproxy.start(t, setup, {}, "0.0.0.0");
  await proxy.apply(setup);
  return proxy;
}

function report(
  title: string,
  request: Request,
  { services, foreign, file }: Configuration,
  conversion: Conversion,
): string {
  const labels = conversion.services.flatMap(({ subject, labels }) =>
    labels.map(({ label, value }) => `${subject.source.name} ${label}=${value}`),
  );
  const notes = conversion.notes.map(({ text }) => text);
  return JSON.stringify({ title, request, services, foreign, routers: file.routers, labels, notes }, undefined, 1);
}

const declare = existsSync(TRAEFIK) ? test.serial : skipWithout("Traefik, which comes from conda-forge by micromamba");

declare(
  "the proxy admits no request that Traefik refuses, and most of those that it admits",
  async (t: ExecutionContext) => {
    t.timeout(20 * 60_000);
    unshare(CLONE_NEWNET);
    execFileSync("ip", ["link", "set", "lo", "up"]);
    execFileSync("ip", ["address", "add", `${SERVER}/32`, "dev", "lo"]);
    const task = await Task.start(t, "task", { address: SERVER, port: TASK_PORT });
    const login = http.createServer(({ headers }, response) => response.writeHead(headers.cookie ? 200 : 401).end());
    await once(login.listen(LOGIN_PORT, SERVER), "listening");
    t.teardown(() => void login.close());
    const random = seededRandom();
    const opened: string[] = [];
    const counts = {
      configurations: 0,
      whole: 0,
      refused: 0,
      admitted: 0,
      kept: 0,
      admittedOfWhole: 0,
      keptOfWhole: 0,
    };
    for (const [title, setup] of Object.entries(SETUPS)) {
      const configurations = Array.from({ length: COUNT }, (_, at) => drawConfiguration(`c${at}x`, setup, random));
      const conversions = configurations.map((one) => conversionOf(setup, one));
      const stopTraefik = await startTraefik(temporaryDirectory(t), setup, configurations);
      t.teardown(stopTraefik);
      const proxy = await startProxy(t, conversions, task);
      using client = new Client();
      for (const [at, configuration] of configurations.entries()) {
        const isWhole = !configuration.foreign && conversions[at]!.notes.every(({ kind }) => kind === "remark");
        const waiting = [...configuration.requests];
        const wrong: Request[] = [];
        const ask = async (): Promise<void> => {
          for (let request = waiting.pop(); request; request = waiting.pop()) {
            const byProxy = await client.isAdmitted(request, proxy.ports[request.isTls ? "https" : "http"]);
            const byTraefik = await client.isAdmitted(request, portOfTraefik(setup, request));
            // A route without a certificate also answers by HTTPS under that of another name, to the same clients.
            const plain = { ...request, isTls: false };
            const isPlainRoute = async () =>
              (await client.isAdmitted(plain, proxy.ports.http)) &&
              client.isAdmitted(plain, portOfTraefik(setup, plain));
            if (byProxy && !byTraefik && !(await isPlainRoute())) wrong.push(request);
            counts[byTraefik ? "admitted" : "refused"]++;
            counts.kept += Number(byTraefik && byProxy);
            counts.admittedOfWhole += Number(isWhole && byTraefik);
            counts.keptOfWhole += Number(isWhole && byTraefik && byProxy);
          }
        };
        await Promise.all(Array.from({ length: AT_ONCE }, ask));
        if (wrong[0]) opened.push(report(title, wrong[0], configuration, conversions[at]!));
        counts.configurations++;
        counts.whole += Number(isWhole);
      }
      await Promise.all([stopTraefik(), proxy.stop()]);
    }
    t.log(JSON.stringify(counts));
    t.is(opened.length, 0, opened.slice(0, 5).join("\n"));
    t.true(counts.kept > 0.4 * counts.admitted, "a conversion that closes everything is of no use");
    t.true(counts.keptOfWhole > 0.7 * counts.admittedOfWhole, "nor one that loses requests and says nothing");
  },
);
