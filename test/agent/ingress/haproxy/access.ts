/** What the tests of access rules share. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { ExecutionContext } from "ava";
import type { RouteRules } from "../../../../src/api/generated/tswarm/v1/route_rules.js";
import { ownLoopbackAddress } from "../../../loopback-address.js";
import { Task } from "./tasks.js";

export const PASSWORD = "pä:ss wörd, and more than 16 bytes";
/** What Apache's htpasswd 2.4 has made of that password, by the options -B, -m, -2, -5, -5 -r 6000 and -s, and `openssl passwd -1`. */
export const HASHES = {
  bcrypt: "$2y$05$9hXK3cOT0LKFPwx5UhBvd.mKAtZkpeBwiFG.ot8Je0YDwIsMf.5dK",
  apr1: "$apr1$fBVr85Lw$WkXYVfaNGKhUY1B4oAZXT0",
  sha256: "$5$Jhy5A2rV3/JnhLmF$8ynYRtnt5KPpETmPVCIpIf5oL2AoNgpBCVJ7bxkgHw/",
  sha512: "$6$6avLYq3kqG0KJyoC$Hl4ZCCvdFkN/Hv/7xlfmTZ7rsrk.434vnBSokWlrA8.tHhMTAapPzGrLO2E55lFKMiBFtJUVqidxuyl1jNLOB1",
  rounds:
    "$6$rounds=6000$UjU4jYN/gJRVfhLr$t8rl1GFVP0bnpdK.7M9uyeEeMtrr/jrA7Ml/mWqtvM5lIfODdGzxIqSURs/OhKmxlL/JDrECe35vAH.4.MA7H0",
  sha1: "{SHA}8Vt1jr3+7NarWDG4glnuT1iFKOg=",
  md5: "$1$U9gOcf86$qc/1wvpfRiDShpBiJ/c/y/",
} as const;
/** Of cost 12, which takes a quarter of a second. */
export const SLOW_HASH = "$2y$12$cO52QkSS8OtXqBULbSpumOjmOyIkzaMaSNPatFjudGp1rak4lOTai";

export function basicAuth(secretId: string): Partial<RouteRules> {
  return { basicAuth: { secretId }, identityHeaders: ["remote-user"] };
}

export const VERIFY = "/verify?rd=https://auth.test/%23a$b";
export const SIGNED_IN = { cookie: "session=ann" };

/** Admits requests with the cookie {@link SIGNED_IN}, and redirects others. */
export class LoginService {
  /** The header lines of each question, with their names in lower case. */
  readonly questions: string[][] = [];
  answer = ({ headers }: IncomingMessage, response: ServerResponse): void => {
    if (headers.cookie?.includes(SIGNED_IN.cookie)) response.setHeader("Remote-User", "ann").end();
    else response.writeHead(302, { location: "https://auth.test/" }).end();
  };

  private constructor(readonly task: Task) {
    task.handlers.set(VERIFY, (request, response) => {
      const { rawHeaders } = request;
      this.questions.push(
        rawHeaders.flatMap((name, at) => (at % 2 ? [] : `${name.toLowerCase()}: ${rawHeaders[at + 1]}`)),
      );
      this.answer(request, response);
    });
  }

  static async start(t: Pick<ExecutionContext, "teardown">, taskId = "login1", port = 0): Promise<LoginService> {
    return new LoginService(await Task.start(t, taskId, { taskId, address: ownLoopbackAddress(), port, isH2c: false }));
  }

  /** Returns the rules of a route that asks the tasks of the service "login". */
  rules(identityHeaders: string[] = ["remote-user"]): Partial<RouteRules> {
    const upstream = { url: `http://login:${this.task.port}${VERIFY}`, skipsVerification: false };
    return { identityHeaders, forwardAuth: { serviceId: "login", upstream } };
  }
}
