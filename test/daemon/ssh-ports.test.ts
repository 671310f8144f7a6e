import test from "ava";
import { configuredPorts } from "../../src/daemon/addresses/ssh-ports.js";

test("the ports of sshd_config(5); without any, 22", (t) => {
  t.deepEqual(configuredPorts("#Port 23\nPasswordAuthentication no\n"), [22]);
  t.deepEqual(configuredPorts("Port 2222\n  port = 22\nGatewayPorts no\nPort 2222\n"), [22, 2222]);
});
